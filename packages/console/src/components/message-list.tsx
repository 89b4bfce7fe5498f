/** The expandable list of peeked messages. */
import type { PeekedMessage } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { duration, plural, timestamp } from "../text/format.ts";
import { failureOf, sourceOf } from "./dead-letter.ts";
import { Fact } from "./fact.tsx";
import { Link } from "./link.tsx";
import { MessageBody } from "./message-body.tsx";

interface MessageListProps {
  /** The queue that holds the messages. */
  readonly queue: string;
  readonly messages: readonly PeekedMessage[];
  readonly nowMs: number;
}

/** Lists messages. Each entry expands to show its details and body. */
export function MessageList({ queue, messages, nowMs }: MessageListProps): ReactNode {
  return (
    <ul className="messages">
      {messages.map((message) => (
        <Entry key={message.messageId} queue={queue} message={message} nowMs={nowMs} />
      ))}
    </ul>
  );
}

interface EntryProps extends Pick<MessageListProps, "queue" | "nowMs"> {
  readonly message: PeekedMessage;
}

/** One list entry. A body can be large, so it is rendered only while the entry is expanded. */
function Entry({ queue, message, nowMs }: EntryProps): ReactNode {
  const [isOpen, setOpen] = useState(false);
  return (
    <li>
      <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
        <summary>
          <span className={`tag tag--${message.state}`}>{stateOf(message)}</span>
          <span className="messages__text">{excerptOf(message)}</span>
          <span className="messages__age">
            {duration(nowMs - Number(message.sentAtMs))} <span className="unseen">old</span>
          </span>
          {sourceOf(message) !== undefined && (
            <span className="messages__reason">{reasonOf(message)}</span>
          )}
        </summary>
        {isOpen && (
          <div className="messages__all">
            <MessageFacts message={message} />
            <MessageBody message={message} />
            <Link to={{ page: "message", queue, id: message.messageId }}>View timeline</Link>
          </div>
        )}
      </details>
    </li>
  );
}

const EXCERPT = 160;

function excerptOf({ body, isLost }: PeekedMessage): string {
  if (isLost) return "(lost)";
  if (body.case === "text") return body.value.slice(0, EXCERPT).replace(/\s+/g, " ");
  return "(binary data)";
}

/** Returns the failure reason that the worker reported, or else the receive count. */
function reasonOf(message: PeekedMessage): string {
  const receives = `received ${plural(message.receiveCount, "time")}`;
  const reason = failureOf(message) ?? receives;
  return `From ${sourceOf(message)}: ${reason}`;
}

const STATES: Readonly<Record<string, string>> = {
  ready: "ready",
  delayed: "delayed",
  in_flight: "in flight",
  moving: "moving",
};

function stateOf({ state, remainingMs }: PeekedMessage): string {
  const name = STATES[state] ?? state;
  return remainingMs === undefined ? name : `${name}, ${duration(Number(remainingMs))} left`;
}

/** Shows a message's metadata and attributes. */
export function MessageFacts({ message }: { readonly message: PeekedMessage }): ReactNode {
  const { attributes, groupId, deduplicationId, deadLetterSource, traceHeader, sender } = message;
  const isNamed = sender !== "" && sender !== "anonymous";
  const facts: (readonly [string, ReactNode])[] = [
    ["Id", <code key="id">{message.messageId}</code>],
    ["Sent", `${timestamp(Number(message.sentAtMs))}${isNamed ? ` by ${sender}` : ""}`],
    ["Received", message.receiveCount === 0 ? "never" : plural(message.receiveCount, "time")],
  ];
  if (groupId !== undefined) facts.push(["Group", groupId]);
  if (deduplicationId !== undefined) facts.push(["Deduplication id", deduplicationId]);
  if (deadLetterSource !== undefined) facts.push(["Source queue", deadLetterSource]);
  if (message.lastFailure !== undefined) facts.push(["Last error", message.lastFailure]);
  if (traceHeader !== undefined) facts.push(["Trace", traceHeader]);
  for (const { name, value } of attributes) {
    facts.push([name, value.case === "text" ? value.value : "(bytes)"]);
  }
  return (
    <dl className="facts facts--close">
      {facts.map(([name, value]) => (
        <Fact key={name} name={name}>
          {value}
        </Fact>
      ))}
    </dl>
  );
}
