/** Lists the FIFO message groups that wait for an earlier message, with the message that each one waits for. */
import { escapeDisplayControls, type PeekedMessage } from "@kqueuey/contract";
import { type ReactNode, useCallback, useState } from "react";
import { inspectApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { Link } from "../../components/link.tsx";
import { Loading } from "../../components/notice.tsx";
import { stateOf } from "../../messages/message-list.tsx";

/** The oldest messages are examined, because the groups that have been blocked longest matter most. */
const MESSAGES_PER_STATE = 100;
const GROUPS_SHOWN = 20;

/** A collapsed section, which reads messages only while it is open. */
export function BlockedGroups({ queue }: { readonly queue: string }): ReactNode {
  const [isOpen, setOpen] = useState(false);
  return (
    <details className="more blocked" onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>Show the messages that block groups</summary>
      {isOpen && <Blockers queue={queue} />}
    </details>
  );
}

function Blockers({ queue }: { readonly queue: string }): ReactNode {
  const load = useCallback((signal: AbortSignal) => loadBlockers(queue, signal), [queue]);
  const { value: blockers, problem } = usePolling(load);
  if (blockers === undefined) return <Loading text="Loading messages …" problem={problem} />;
  return (
    <>
      <ul className="rows">
        {blockers.map((message) => (
          <li key={message.groupId}>
            <Link to={{ page: "message", queue, id: message.messageId }}>{message.groupId}</Link>
            <span className={`tag tag--${message.state}`}>{stateOf(message)}</span>
            <span className="quiet">{escapeDisplayControls(message.lastFailure ?? "")}</span>
          </li>
        ))}
      </ul>
      <p className="quiet panel__foot">
        {blockers.length === 0
          ? `No message is in flight, and none of the oldest ${MESSAGES_PER_STATE} delayed messages waits for a retry or was postponed.`
          : `A group waits while its first message is in flight or delayed. Up to ${GROUPS_SHOWN} groups are listed, starting with the oldest message.`}
      </p>
    </>
  );
}

async function loadBlockers(queue: string, signal: AbortSignal): Promise<readonly PeekedMessage[]> {
  const pages = await Promise.all(
    ["in_flight", "delayed"].map((state) =>
      inspectApi.peekMessages(
        { queue, state, limit: MESSAGES_PER_STATE, bodyBytes: 0 },
        { signal },
      ),
    ),
  );
  const messages = pages.flatMap((page) => page.messages);
  const firstByGroup = new Map<string | undefined, PeekedMessage>();
  for (const message of messages.toSorted((a, b) => Number(a.sequence - b.sequence))) {
    if (!firstByGroup.has(message.groupId)) firstByGroup.set(message.groupId, message);
  }
  const candidates = [...firstByGroup.values()];
  const postponed = await findPostponed(queue, candidates, signal);
  // A message that only waits for the queue's delay need not be the first of its group.
  return candidates
    .filter((message) => message.receiveCount > 0 || postponed.has(message))
    .slice(0, GROUPS_SHOWN);
}

/** Finds the oldest messages that were postponed before their first attempt. A peek does not report postponements. */
async function findPostponed(
  queue: string,
  messages: readonly PeekedMessage[],
  signal: AbortSignal,
): Promise<ReadonlySet<PeekedMessage>> {
  const unattempted = messages.filter((each) => each.receiveCount === 0).slice(0, GROUPS_SHOWN);
  const explanations = await Promise.all(
    unattempted.map(({ messageId }) => inspectApi.explainMessage({ queue, messageId }, { signal })),
  );
  return new Set(unattempted.filter((_, at) => explanations[at]?.postponements !== undefined));
}
