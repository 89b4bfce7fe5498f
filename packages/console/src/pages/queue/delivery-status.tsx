/** Shows on the queue page what limits, priorities, blocked FIFO groups and unavailable targets do to deliveries. */
import { type DescribeQueueResponse, describeBacklogLimit } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { describeLimit } from "../../attributes/limit-text.ts";
import { Fact } from "../../components/fact.tsx";
import { count, duration, plural } from "../../text/format.ts";
import { BlockedGroups } from "./blocked-groups.tsx";

type Facts = (readonly [string, ReactNode])[];

interface DeliveryStatusProps {
  readonly description: DescribeQueueResponse;
  /** The kind of limit that holds back available messages, or "" if none does. */
  readonly limitedBy: string;
}

/** Renders nothing for a standard queue that uses none of these features. */
export function DeliveryStatus({ description, limitedBy }: DeliveryStatusProps): ReactNode {
  const facts = [
    ...limitFactsOf(description),
    ...countFactsOf(description),
    ...transitFactsOf(description),
  ];
  if (facts.length === 0) return null;
  return (
    <section className="panel" aria-labelledby="delivery">
      <div className="panel__head">
        <h2 id="delivery">Delivery</h2>
        {limitedBy !== "" && (
          <span className="quiet">
            {limitedBy === "group" ? "Some messages are" : "The queue is"} held back by{" "}
            {describeBacklogLimit({ limitedBy })}.
          </span>
        )}
      </div>
      <dl className="facts">
        {facts.map(([name, value]) => (
          <Fact key={name} name={name}>
            {value}
          </Fact>
        ))}
      </dl>
      {description.attributes?.fifo !== undefined && <BlockedGroups queue={description.queue} />}
    </section>
  );
}

function limitFactsOf(description: DescribeQueueResponse): Facts {
  const { attributes, jobs, available, inFlight, delayed } = description;
  const { limit, groupLimit, groupOverrides, maxMessages } = attributes?.jobs ?? {};
  const overrides = Object.keys(groupOverrides?.groups ?? {}).length;
  const limitedGroups = jobs?.limitedGroups ?? 0;
  const facts: Facts = [];
  if (limit !== undefined) {
    const isReached = limit.inFlight > 0 && inFlight >= limit.inFlight;
    facts.push(["Queue limit", withTag(describeLimit(limit), isReached && "reached")]);
  }
  if (groupLimit !== undefined || overrides > 0) {
    const own = overrides > 0 ? `; own limits for ${plural(overrides, "group")}` : "";
    facts.push(["Limit per group", describeLimit(groupLimit ?? { inFlight: 0 }) + own]);
  }
  if (groupLimit !== undefined || overrides > 0 || limitedGroups > 0) {
    facts.push(["Groups waiting for a limit or hold", count(limitedGroups)]);
  }
  if (description.pausedGroups > 0) facts.push(["Paused groups", count(description.pausedGroups)]);
  if (maxMessages) {
    const length = available + inFlight + delayed;
    const text = `${count(length)} of ${plural(maxMessages, "message")}`;
    facts.push(["Length", withTag(text, length >= maxMessages && "full")]);
  }
  return facts;
}

function countFactsOf({
  attributes,
  jobs,
  available,
  inFlight,
  delayed,
}: DescribeQueueResponse): Facts {
  const { availableHigh = 0, availableLow = 0, blockedGroups = 0, slots, results } = jobs ?? {};
  const facts: Facts = [];
  if (availableHigh + availableLow > 0) {
    const normal = Math.max(0, available - availableHigh - availableLow);
    const text = `${count(availableHigh)} high, ${count(normal)} normal, ${count(availableLow)} low`;
    facts.push(["Available by priority", text]);
  }
  // A cluster without job control reports no count, and 0 would be wrong while messages are in flight.
  const isCounted = jobs !== undefined || inFlight + delayed === 0;
  if (attributes?.fifo !== undefined) {
    facts.push(["Blocked groups", isCounted ? count(blockedGroups) : "–"]);
  }
  if (slots) facts.push(["Slots in use", count(slots)]);
  if (results) facts.push(["Stored results", count(results)]);
  return facts;
}

function transitFactsOf({ inTransit }: DescribeQueueResponse): Facts {
  if (inTransit === undefined) return [];
  const text = `${plural(inTransit.count, "message")}, the oldest for ${duration(Number(inTransit.oldestAgeMs))}`;
  return [["In transit to other queues", withTag(text, "waiting")]];
}

function withTag(text: string, tag: string | false): ReactNode {
  return (
    <>
      {text} {tag && <span className="tag tag--warn">{tag}</span>}
    </>
  );
}
