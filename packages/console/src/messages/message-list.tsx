/** The expandable list of peeked messages. */

import { describeChildCounts, describeFailedChildren } from "@kqueuey/client/shared";
import {
  escapeDisplayControls,
  type JobDetails,
  type JobHolder,
  type PeekedMessage,
} from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { failureOf, sourceNameOf } from "../api/dead-letter.ts";
import { Fact } from "../components/fact.tsx";
import { Link } from "../components/link.tsx";
import { count, duration, excerpt, plural, timestamp } from "../text/format.ts";
import { AttemptList } from "./attempt-list.tsx";
import { AttributeFacts } from "./attribute-facts.tsx";
import { describeAttempts, describeRun, outcomeOf } from "./finished.ts";
import { WholeBody } from "./whole-body.tsx";

/** The controls on both sides of a list entry. */
export interface RowControls {
  readonly before: ReactNode;
  readonly after: ReactNode;
}

interface MessageListProps {
  /** The queue that holds the messages. */
  readonly queue: string;
  /** Set if all the messages are dead letters of this queue. */
  readonly source?: string | undefined;
  readonly messages: readonly PeekedMessage[];
  readonly nowMs: number;
  readonly controlsOf?: ((message: PeekedMessage) => RowControls) | undefined;
}

/** Lists messages. Each entry expands to show its details and body. */
export function MessageList({ messages, ...shared }: MessageListProps): ReactNode {
  return (
    <ul className="messages">
      {messages.map((message) => (
        // A message that was dead-lettered and redriven has several records in the history.
        <Entry
          key={`${message.messageId} ${message.finished?.finishedAtMs}`}
          message={message}
          {...shared}
        />
      ))}
    </ul>
  );
}

interface EntryProps extends Omit<MessageListProps, "messages"> {
  readonly message: PeekedMessage;
}

/** One list entry. A body can be large, so it is rendered only while the entry is expanded. */
function Entry({ queue, source, message, nowMs, controlsOf }: EntryProps): ReactNode {
  const [isOpen, setOpen] = useState(false);
  const controls = controlsOf?.(message);
  const { finished } = message;
  const [meta, reason] = [metaOf(message), reasonOf(message, source)];
  const priority = message.job?.priority;
  return (
    <li>
      {controls?.before}
      <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
        <summary>
          <span className={stateClassOf(message)}>{stateOf(message)}</span>
          <span className="messages__text">
            {(priority === "high" || priority === "low") && (
              <span className="tag">{priority} priority</span>
            )}
            {excerptOf(message)}
          </span>
          <span className="messages__age">
            {duration(nowMs - Number(finished?.finishedAtMs ?? message.sentAtMs))}{" "}
            {finished === undefined ? <span className="unseen">old</span> : "ago"}
          </span>
          {meta !== "" && <span className="messages__meta">{escapeDisplayControls(meta)}</span>}
          {reason !== undefined && (
            <span className="messages__reason">{escapeDisplayControls(reason)}</span>
          )}
        </summary>
        {isOpen && (
          <div className="messages__all">
            <MessageFacts message={message} />
            <AttemptList
              queue={message.deadLetterSource ?? queue}
              messageId={message.messageId}
              attempts={message.job?.attempts ?? []}
            />
            <WholeBody queue={queue} message={message} />
            <Link to={{ page: "message", queue, id: message.messageId }}>View timeline</Link>
          </div>
        )}
      </details>
      {waitsForChildren(message.job) && (
        <Link className="messages__link" to={{ page: "message", queue, id: message.messageId }}>
          View children
        </Link>
      )}
      {controls?.after}
    </li>
  );
}

/** Returns the start of a body as one line. */
export function excerptOf({ body, isLost }: PeekedMessage): string {
  if (isLost) return "(lost)";
  return body.case === "text" ? excerpt(body.value) : "(binary data)";
}

/** Returns a message's group, its cost, its children, its holder, and its times and attempts once it has finished. */
export function metaOf({ groupId, finished, receiveCount, heldBy, job }: PeekedMessage): string {
  const attempts = finished === undefined ? [] : describeAttempts(finished, receiveCount);
  return [
    groupId && `group ${groupId}`,
    job?.cost && `cost ${count(job.cost)}`,
    job?.children && `children: ${describeChildCounts(job.children)}`,
    heldBy && describeHolder(heldBy),
    finished && describeRun(finished),
    ...attempts,
  ]
    .filter(Boolean)
    .join(" · ");
}

/** Says which worker holds a message, and for how long. */
function describeHolder({ worker = "an unknown worker", runningMs, isWaiting }: JobHolder): string {
  return `${isWaiting ? "waiting for a handler" : `running for ${duration(Number(runningMs))}`} on ${worker}`;
}

/** Returns the last error of a message that has not succeeded, and a dead letter's source unless it is `known`. */
export function reasonOf(message: PeekedMessage, known: string | undefined): string | undefined {
  if (message.finished?.outcome === "done") return undefined;
  const source = sourceNameOf(message);
  if (source === undefined) return message.lastFailure ?? failedChildrenOf(message.job);
  const reason = failureOf(message) ?? `no reason after ${plural(message.receiveCount, "attempt")}`;
  return source === known ? reason : `From ${source}: ${reason}`;
}

function failedChildrenOf(job: JobDetails | undefined): string | undefined {
  const failed = job?.children && describeFailedChildren(job.children);
  return failed && `Failed children: ${failed}`;
}

/** Whether a message is a parent that has not been released. It counts as delayed, but has no due time. */
export function waitsForChildren(job: JobDetails | undefined): boolean {
  return job?.childrenUnchangedMs !== undefined;
}

const STATES: Readonly<Record<string, string>> = {
  ready: "available",
  delayed: "delayed",
  in_flight: "in flight",
  moving: "moving",
};

const RESTRICTIONS: ReadonlyMap<string, string> = new Map([
  ["group_paused", "group paused"],
  ["group_held", "group on hold"],
  ["group_rate", "group rate limit"],
  ["group_in_flight", "group in-flight limit"],
  ["queue_rate", "rate limit"],
  ["queue_in_flight", "in-flight limit"],
]);

/** Returns what keeps a message from being delivered although it is due. No worker waits for a dead letter. */
function restrictionOf(message: PeekedMessage): PeekedMessage["restriction"] {
  return message.isDeadLetter ? undefined : message.restriction;
}

/** Returns the classes of the tag that shows `stateOf`. */
export function stateClassOf(message: PeekedMessage): string {
  const state = restrictionOf(message) === undefined ? message.state : "delayed";
  return `tag tag--${message.finished?.outcome ?? state}`;
}

/** Names a message's state, or what holds it back, with the time left on its delay, lease or restriction. */
export function stateOf(message: PeekedMessage): string {
  const { state, finished, heldBy, job } = message;
  if (finished !== undefined) return outcomeOf(finished);
  if (job?.isClosed) return "being cancelled";
  if (waitsForChildren(job)) return "waiting for children";
  if (heldBy?.isCancelled) return "cancelled, stopping";
  const restriction = restrictionOf(message);
  const name = restriction
    ? (RESTRICTIONS.get(restriction.reason) ?? "held back")
    : (STATES[state] ?? state);
  const { remainingMs } = restriction ?? message;
  return remainingMs === undefined ? name : `${name}, ${duration(Number(remainingMs))} left`;
}

/** Shows a message's metadata and attributes. */
export function MessageFacts({ message }: { readonly message: PeekedMessage }): ReactNode {
  const { attributes, groupId, deduplicationId, traceHeader, sender } = message;
  const omitted = message.finished?.omittedAttributes ?? 0;
  const isNamed = sender !== "" && sender !== "anonymous";
  const facts: (readonly [string, ReactNode])[] = [
    ["Id", <code key="id">{message.messageId}</code>],
    ["Sent", `${timestamp(Number(message.sentAtMs))}${isNamed ? ` by ${sender}` : ""}`],
    ["Attempts", message.receiveCount],
  ];
  if (message.publishId !== undefined) {
    const copies = { page: "find", search: { text: message.publishId, by: "id" } } as const;
    facts.push([
      "Published",
      <Link key="copies" to={copies}>
        View all copies
      </Link>,
    ]);
  }
  if (groupId !== undefined) facts.push(["Group", groupId]);
  if (deduplicationId !== undefined) facts.push(["Key", deduplicationId]);
  const source = sourceNameOf(message);
  if (source !== undefined) facts.push(["Source queue", source]);
  if (message.lastFailure !== undefined) facts.push(["Last error", message.lastFailure]);
  if (message.finished === undefined) facts.push(...jobDetailsOf(message.job));
  else facts.push(["Finished", timestamp(Number(message.finished.finishedAtMs))]);
  if (traceHeader !== undefined) facts.push(["Trace", traceHeader]);
  return (
    <dl className="facts facts--close">
      {facts.map(([name, value]) => (
        <Fact key={name} name={name}>
          {value}
        </Fact>
      ))}
      <AttributeFacts attributes={attributes} />
      {omitted > 0 && (
        <Fact name="Other attributes">{count(omitted)} did not fit into the history</Fact>
      )}
    </dl>
  );
}

function jobDetailsOf(job: JobDetails | undefined): [string, ReactNode][] {
  if (job === undefined) return [];
  const { priority, slot, expiresInMs, progress, keepsResult } = job;
  const facts: [string, ReactNode][] = [["Priority", priority]];
  if (job.cost !== undefined) facts.push(["Cost", count(job.cost)]);
  if (slot !== undefined) facts.push(["Slot", slot]);
  if (expiresInMs !== undefined) facts.push(["Expires", `in ${duration(Number(expiresInMs))}`]);
  if (progress !== undefined) facts.push(["Progress", progress]);
  if (job.children !== undefined) facts.push(["Children", describeChildCounts(job.children)]);
  const failed = job.children && describeFailedChildren(job.children);
  if (failed !== undefined) facts.push(["Failed children", failed]);
  if (job.hasParent) facts.push(["Parent", parentOf(job)]);
  if (job.childIndex !== undefined) facts.push(["Child index", String(job.childIndex)]);
  if (keepsResult) facts.push(["Result", "kept after the message ends"]);
  return facts;
}

function parentOf({ parentQueue: queue, parentId: id }: JobDetails): ReactNode {
  if (id === undefined) return "This message is a child.";
  if (queue === undefined)
    return `${id}, in a queue that has been deleted or that your access key may not inspect`;
  return (
    <>
      <Link to={{ page: "message", queue, id }}>
        <code>{id}</code>
      </Link>{" "}
      in {queue}
    </>
  );
}
