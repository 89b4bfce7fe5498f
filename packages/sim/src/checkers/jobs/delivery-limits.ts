/**
 * Checks the limits of queues and message groups. It does not use the model's token buckets. Instead it adds up the
 * charges in every window of time, which may exceed the burst plus what the rate adds only by the last message's cost.
 */
import type { MessageView } from "@kqueuey/queue";
import { type JobAttributes, limitOfGroup, type Rate } from "../../auditor/jobs/job-attributes.ts";
import type { LimitChange, Span } from "../../auditor/jobs/job-model.ts";
import { costIn } from "../../workload/jobs/job-maker.ts";
import type { Delivery, JobCheck, JobQueue } from "./job-facts.ts";

/** A period in which a queue or a message group had one rate, or none. */
interface RatePeriod extends Span {
  readonly rate: Rate | undefined;
}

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

function* checkRates({ model, deliveries }: JobQueue): Iterable<string> {
  const { name, jobs } = model;
  const ofQueue = periodsOf(jobs.limitChanges, ({ limit }) => limit.rate, "");
  for (const period of ofQueue) yield* checkRate(name, deliveries, period);
  for (const group of new Set(deliveries.map(({ message }) => message?.group ?? ""))) {
    const own = deliveries.filter(({ message }) => message?.group === group);
    const periods = periodsOf(jobs.limitChanges, (each) => limitOfGroup(each, group).rate, group);
    for (const period of periods) yield* checkRate(`a group of ${name}`, own, period);
  }
}

/** Splits the time at each change of a rate, and at each resume of the group, which clears its debt. */
function periodsOf(
  changes: readonly LimitChange[],
  rateIn: (jobs: JobAttributes) => Rate | undefined,
  group: string,
): RatePeriod[] {
  const periods: RatePeriod[] = [];
  for (const { atMs, jobs, lifted } of changes) {
    const [last, rate] = [periods.at(-1), rateIn(jobs)];
    const isSame = JSON.stringify(rate) === JSON.stringify(last?.rate);
    if (isSame && !lifted.includes(group)) continue;
    if (last !== undefined) last.untilMs = atMs;
    periods.push({ rate, fromMs: atMs, untilMs: Number.POSITIVE_INFINITY });
  }
  return periods;
}

/** The last delivery of a window needs only one token. The deliveries in the millisecond of a change are left out. */
function* checkRate(
  subject: string,
  all: readonly Delivery[],
  { rate, fromMs, untilMs }: RatePeriod,
): Iterable<string> {
  if (rate === undefined) return;
  const deliveries = all.filter(({ grantedAt }) => fromMs < grantedAt && grantedAt < untilMs);
  for (const [at, first] of deliveries.entries()) {
    let charged = 0;
    for (const { body, grantedAt } of deliveries.slice(at)) {
      const windowMs = grantedAt - first.grantedAt;
      if (charged + 1 > rate.burst + (windowMs * rate.count) / rate.perMs) {
        yield `${subject} granted ${body} after charging ${charged} tokens in ${windowMs} ms, ` +
          `but allows ${rate.count} per ${rate.perMs} ms with a burst of ${rate.burst}`;
        return;
      }
      charged += rate.isInCosts ? costIn(body) : 1;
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
