/** Shows on the queue page which message groups have a backlog, and which of them a limit holds back. */
import type { DescribeQueueResponse, MessageGroup } from "@kqueuey/contract";
import { type ReactNode, useCallback, useState } from "react";
import { inspectApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { problemOf } from "../../api/problem.ts";
import { describeLimit } from "../../attributes/limit-text.ts";
import { Link } from "../../components/link.tsx";
import { SearchField, useDebounced } from "../../components/search-field.tsx";
import { count, duration } from "../../text/format.ts";

/** The leader reads one message of each listed group, so the list refreshes less often than the statistics. */
const REFRESH_MS = 5_000;
const ROWS_AT_FIRST = 10;

const LIMITS: ReadonlyMap<string, string> = new Map([
  ["rate", "rate limit"],
  ["in_flight", "in-flight limit"],
  ["hold", "on hold"],
]);

interface MessageGroupsProps {
  readonly description: DescribeQueueResponse;
  /** Called if the access key may not read group names. */
  readonly onDenied: () => void;
}

/** Renders nothing if the queue has no message groups, or if they cannot be listed. */
export function MessageGroups({ description, onDenied }: MessageGroupsProps): ReactNode {
  const { queue } = description;
  const [typed, setTyped] = useState("");
  const [isExpanded, setExpanded] = useState(false);
  const name = useDebounced(typed);
  const load = useCallback(
    (signal: AbortSignal) =>
      loadGroups(queue, name, signal).catch((error: unknown) => {
        if (problemOf(error).kind === "denied") onDenied();
        throw error;
      }),
    [queue, name, onDenied],
  );
  const { value } = usePolling(load, REFRESH_MS);
  if (value === undefined || value.largest === 0) return null;
  const { groups, hasMore, largest } = value;
  const shown = isExpanded ? groups : groups.slice(0, ROWS_AT_FIRST);
  return (
    <section className="panel" aria-labelledby="message-groups">
      <div className="panel__head">
        <h2 id="message-groups">Message groups</h2>
        <SearchField label="Find a group" value={typed} onChange={setTyped} />
      </div>
      <table className="groups">
        <thead>
          <tr>
            <th scope="col">Group</th>
            <th scope="col" className="groups__number">
              Backlog
            </th>
            <td className="groups__extra" />
            <th scope="col" className="groups__number">
              In flight
            </th>
            <th scope="col" className="groups__extra">
              Limit
            </th>
          </tr>
        </thead>
        <tbody>
          {shown.map((group) => (
            <Row key={group.groupId} group={group} largest={largest} description={description} />
          ))}
        </tbody>
      </table>
      {shown.length < groups.length && (
        <button type="button" className="button button--small" onClick={() => setExpanded(true)}>
          Show {count(groups.length - shown.length)} more
        </button>
      )}
      <p className="quiet panel__foot">
        {groups.length === 0
          ? "No such group was found."
          : "The backlog consists of the available and the delayed messages."}
        {hasMore && " Only the largest groups are listed. Enter a full name to find any other."}
      </p>
    </section>
  );
}

/** Returns the largest groups whose names contain `name`, and the group with exactly that name. */
async function loadGroups(queue: string, name: string, signal: AbortSignal) {
  const { groups, hasMore } = await inspectApi.listMessageGroups({ queue }, { signal });
  const found = groups.filter(({ groupId }) => groupId.toLowerCase().includes(name.toLowerCase()));
  if (hasMore && name !== "" && !found.some(({ groupId }) => groupId === name)) {
    const exact = await inspectApi.listMessageGroups({ queue, groupId: name }, { signal });
    found.unshift(...exact.groups);
  }
  return { groups: found, hasMore, largest: groups[0]?.messages ?? 0 };
}

interface RowProps {
  readonly description: DescribeQueueResponse;
  readonly group: MessageGroup;
  readonly largest: number;
}

function Row({ description: { queue, attributes }, group, largest }: RowProps): ReactNode {
  const { groupId, messages, inFlight, limitedBy, remainingMs = 0n } = group;
  const { groupLimit, groupOverrides } = attributes?.jobs ?? {};
  const overrides = groupOverrides?.groups ?? {};
  const limit = Object.hasOwn(overrides, groupId) ? overrides[groupId] : groupLimit;
  const waiting = messages - inFlight;
  return (
    <tr>
      <th scope="row">
        <Link to={{ page: "queue", queue, tab: "messages", filters: { group: groupId } }}>
          {groupId}
        </Link>{" "}
        {limitedBy !== "" && (
          <span className="tag tag--warn">
            {LIMITS.get(limitedBy) ?? limitedBy}
            {remainingMs >= 1_000n && `, ${duration(Number(remainingMs))} left`}
          </span>
        )}
      </th>
      <td className="groups__number">{count(waiting)}</td>
      <td className="groups__extra">
        <div
          className="groups__bar"
          style={{ width: `${Math.min(100, (100 * waiting) / largest)}%` }}
        />
      </td>
      <td className="groups__number">{count(inFlight)}</td>
      <td className="groups__extra quiet">{describeLimit(limit ?? { inFlight: 0 })}</td>
    </tr>
  );
}
