/**
 * Checks the limits of queues and message groups. It does not use the model's token buckets. Instead it counts the
 * deliveries in every window of time, which may have at most the burst plus what the rate adds during the window.
 */
import type { MessageView } from "@kqueuey/queue";
import { type JobAttributes, limitOfGroup, type Rate } from "../../auditor/jobs/job-attributes.ts";
import type { Delivery, JobCheck, JobQueue } from "./job-facts.ts";

/** Compares the deliveries and the in-flight messages with the limits and the holds. */
export const deliveryLimits: JobCheck = {
  name: "delivery-limits",
  promise: "the limits of a queue and of its message groups are never exceeded",
  *check({ queues }) {
    for (const queue of queues) {
      yield* checkRates(queue);
      yield* checkInFlight(queue);
      yield* checkHolds(queue);
    }
  },
};

function* checkRates(queue: JobQueue): Iterable<string> {
  for (const [attributes, deliveries] of byAttributes(queue)) {
    const { name } = queue.model;
    yield* checkRate(name, deliveries, attributes.limit.rate);
    for (const group of new Set(deliveries.map(({ message }) => message?.group ?? ""))) {
      const own = deliveries.filter(({ message }) => message?.group === group);
      yield* checkRate(`a group of ${name}`, own, limitOfGroup(attributes, group).rate);
    }
  }
}

/** Splits the deliveries by the attributes in force. It leaves out those in the millisecond of a change. */
function byAttributes({ snapshots, deliveries, auditor }: JobQueue): [JobAttributes, Delivery[]][] {
  const changes = snapshots
    .filter(({ attributes }, at) => attributes !== snapshots[at - 1]?.attributes)
    .map(({ index, attributes }) => ({ jobs: attributes.jobs, atMs: auditor.at(index)?.now ?? 0 }));
  return changes.map(({ jobs, atMs }, at) => {
    const untilMs = changes[at + 1]?.atMs ?? Number.POSITIVE_INFINITY;
    return [jobs, deliveries.filter(({ grantedAt }) => atMs < grantedAt && grantedAt < untilMs)];
  });
}

function* checkRate(
  subject: string,
  deliveries: readonly Delivery[],
  rate: Rate | undefined,
): Iterable<string> {
  if (rate === undefined) return;
  for (const [at, first] of deliveries.entries()) {
    for (const [further, last] of deliveries.slice(at).entries()) {
      const windowMs = last.grantedAt - first.grantedAt;
      if (further + 1 <= rate.burst + (windowMs * rate.count) / rate.perMs) continue;
      yield `${subject} granted ${further + 1} leases in ${windowMs} ms up to ${last.body}, ` +
        `but allows ${rate.count} per ${rate.perMs} ms with a burst of ${rate.burst}`;
      return;
    }
  }
}

/**
 * A lowered limit ends no lease, so only a count that has grown can be a violation. The limit of a FIFO group applies
 * to the positions at the front of the group, and therefore does not count the leases from before it was lowered.
 */
function* checkInFlight({ model, snapshots, records }: JobQueue): Iterable<string> {
  const groups = new Map(records.map(({ sequence, group }) => [sequence, group]));
  const inFlight = (messages: readonly MessageView[], group: string | undefined): number =>
    messages.filter(
      ({ state, sequence }) =>
        state === "in-flight" && (group === undefined || groups.get(sequence) === group),
    ).length;
  const subjects = [undefined, ...new Set(groups.values())];
  let atChange: readonly MessageView[] = [];
  for (const [at, { index, attributes, messages }] of snapshots.entries()) {
    const before = snapshots[at - 1];
    if (before?.attributes !== attributes) {
      atChange = messages;
      continue;
    }
    for (const group of subjects) {
      const { jobs } = attributes;
      const limit = (group === undefined ? jobs.limit : limitOfGroup(jobs, group)).inFlight;
      const count = Number.isFinite(limit) ? inFlight(messages, group) : 0;
      if (count <= limit || count <= inFlight(before.messages, group)) continue;
      const isOfFifoGroup = model.fifo !== undefined && group !== undefined;
      if (isOfFifoGroup && count - inFlight(stillLeased(atChange, messages), group) <= limit)
        continue;
      const subject = group === undefined ? model.name : `a group of ${model.name}`;
      yield `at index ${index}, ${subject} has ${count} messages in flight, but allows ${limit}`;
    }
  }
}

/** Returns the earlier views of the messages that have not been received again since. */
function stillLeased(earlier: readonly MessageView[], now: readonly MessageView[]): MessageView[] {
  return earlier.filter(({ sequence, receiveCount }) =>
    now.some((each) => each.sequence === sequence && each.receiveCount === receiveCount),
  );
}

function* checkHolds({ model, deliveries }: JobQueue): Iterable<string> {
  for (const { body, grantedAt, message } of deliveries) {
    const hold = model.jobs.holds
      .get(message?.group ?? "")
      ?.find(({ fromMs, untilMs }) => fromMs < grantedAt && grantedAt < untilMs);
    if (hold !== undefined)
      yield `the group of ${body} was held until ${hold.untilMs}, but it was granted at ${grantedAt}`;
  }
}
