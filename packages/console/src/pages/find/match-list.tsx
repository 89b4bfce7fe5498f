/** The messages that a search has found, in the order of their sends, which is the path of a job through the queues. */
import { escapeDisplayControls, type FindMessagesResponse } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { sourceNameOf } from "../../api/dead-letter.ts";
import { Link } from "../../components/link.tsx";
import {
  excerptOf,
  metaOf,
  reasonOf,
  stateClassOf,
  stateOf,
} from "../../messages/message-list.tsx";
import { timestamp } from "../../text/format.ts";

/** Lists each match with its queue, state and last error, as a link to the message's page. */
export function MatchList({ matches }: Pick<FindMessagesResponse, "matches">): ReactNode {
  return (
    <ol className="matches" aria-label="Messages">
      {matches.map(({ queue, holder, state, message }) => {
        if (message === undefined) return null;
        const { messageId: id, finished, sentAtMs } = message;
        const [meta, reason] = [metaOf(message), reasonOf(message, sourceNameOf(message))];
        return (
          <li key={`${holder} ${id} ${finished?.finishedAtMs}`}>
            <Link to={{ page: "message", queue: holder, id }} className="match">
              <strong className="match__queue">{queue}</strong>
              <span className={state === "dead" ? "tag tag--dead" : stateClassOf(message)}>
                {state === "dead" ? "dead letter" : stateOf(message)}
              </span>
              <span className="match__content">
                <span className="messages__text">{excerptOf(message)}</span>
                {meta !== "" && (
                  <span className="messages__meta">{escapeDisplayControls(meta)}</span>
                )}
                {reason !== undefined && (
                  <span className="messages__reason">{escapeDisplayControls(reason)}</span>
                )}
              </span>
              <span className="match__time">{timestamp(Number(sentAtMs))}</span>
            </Link>
          </li>
        );
      })}
    </ol>
  );
}
