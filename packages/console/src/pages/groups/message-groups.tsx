/** Lists a queue's message groups in the cluster's order: the paused, held and limited ones, and then the largest. */
import { type DescribeQueueResponse, isTextId, type MessageGroup } from "@kqueuey/contract";
import { type ReactNode, useCallback, useState } from "react";
import { inspectApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { problemOf } from "../../api/problem.ts";
import { describeLimit } from "../../attributes/limit-text.ts";
import { useMayChange } from "../../components/if-may-change.tsx";
import { Link } from "../../components/link.tsx";
import { SearchField, useDebounced } from "../../components/search-field.tsx";
import { count, duration } from "../../text/format.ts";
import { CancelGroup } from "./cancel-group.tsx";
import { groupLabel } from "./group-label.ts";
import { GroupLimitDialog } from "./group-limit-dialog.tsx";
import { groupLimitOf } from "./group-limits.ts";
import { GroupMenu, type OpenDialog } from "./group-menu.tsx";

/** The leader reads one message of each listed group, so the list refreshes less often than the statistics. */
const REFRESH_MS = 5_000;
const ROWS_AT_FIRST = 10;
/** Each row has a menu and is rendered again with every statistic, so a long list grows in steps. */
const ROWS_PER_STEP = 100;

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
  const [open, setOpen] = useState<OpenDialog>();
  const name = useDebounced(typed);
  const load = useCallback(
    (signal: AbortSignal) =>
      loadGroups(queue, name, signal).catch((error: unknown) => {
        if (problemOf(error).kind === "denied") onDenied();
        throw error;
      }),
    [queue, name, onDenied],
  );
  const { value, refresh } = usePolling(load, REFRESH_MS);
  const GroupDialog = open?.kind === "limit" ? GroupLimitDialog : CancelGroup;
  const shared = { description, onChange: refresh };
  return (
    <>
      {value !== undefined && (value.groups.length > 0 || typed !== "" || value.name !== "") && (
        <section className="panel" aria-labelledby="message-groups">
          <div className="panel__head">
            <h2 id="message-groups">Message groups</h2>
            <SearchField label="Find a group" value={typed} onChange={setTyped} />
          </div>
          <GroupTable {...shared} groups={value.groups} largest={value.largest} onOpen={setOpen} />
          <p className="quiet panel__foot">
            {value.groups.length === 0
              ? "No such group was found."
              : "The backlog consists of the available and the delayed messages."}
            {value.hasMore && " Not all groups are listed. Enter a full name to find any other."}
          </p>
        </section>
      )}
      {open !== undefined && (
        <GroupDialog {...shared} group={open.group} onClose={() => setOpen(undefined)} />
      )}
    </>
  );
}

interface GroupTableProps {
  readonly description: DescribeQueueResponse;
  readonly groups: readonly MessageGroup[];
  /** The number of messages of the largest group, which gets the longest bar. */
  readonly largest: number;
  readonly onOpen: (dialog: OpenDialog) => void;
  readonly onChange: () => void;
}

function GroupTable({ groups, ...shared }: GroupTableProps): ReactNode {
  const [rows, setRows] = useState(ROWS_AT_FIRST);
  const mayChange = useMayChange();
  return (
    <>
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
            {mayChange && <td className="groups__menu" />}
          </tr>
        </thead>
        <tbody>
          {groups.slice(0, rows).map((group) => (
            <Row key={group.groupId} group={group} mayChange={mayChange} {...shared} />
          ))}
        </tbody>
      </table>
      {rows < groups.length && (
        <button
          type="button"
          className="button button--small"
          onClick={() => setRows(rows + ROWS_PER_STEP)}
        >
          Show {count(Math.min(ROWS_PER_STEP, groups.length - rows))} more
        </button>
      )}
    </>
  );
}

/** Returns the listed groups whose names contain `name`, and the group with exactly that name. */
async function loadGroups(queue: string, name: string, signal: AbortSignal) {
  const { groups, hasMore } = await inspectApi.listMessageGroups({ queue }, { signal });
  const found = groups.filter(({ groupId }) => groupId.toLowerCase().includes(name.toLowerCase()));
  // Even a complete list lacks a held group that has no messages.
  if (isTextId(name) && !found.some(({ groupId }) => groupId === name)) {
    const exact = await inspectApi.listMessageGroups({ queue, groupId: name }, { signal });
    found.unshift(...exact.groups);
  }
  const largest = Math.max(1, ...groups.map(({ messages }) => messages));
  return { name, groups: found, hasMore, largest };
}

interface RowProps extends Omit<GroupTableProps, "groups"> {
  readonly group: MessageGroup;
  readonly mayChange: boolean;
}

function Row({ description, group, largest, mayChange, ...callbacks }: RowProps): ReactNode {
  const { queue, attributes } = description;
  const { groupId, messages, inFlight, isPaused, limitedBy, remainingMs = 0n } = group;
  const limit = groupLimitOf(attributes, groupId);
  const waiting = messages - inFlight;
  return (
    <tr>
      <th scope="row">
        <Link to={{ page: "queue", queue, tab: "messages", filters: { group: groupId } }}>
          {groupLabel(groupId)}
        </Link>{" "}
        {isPaused && <span className="tag tag--warn">paused</span>}
        {!isPaused && limitedBy !== "" && (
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
      <td className="groups__extra quiet">
        {describeLimit(limit.limit ?? { inFlight: 0 })}{" "}
        {limit.isOwn && <span className="tag">own</span>}
      </td>
      {mayChange && (
        <td className="groups__menu">
          <GroupMenu queue={queue} group={group} limit={limit} {...callbacks} />
        </td>
      )}
    </tr>
  );
}
