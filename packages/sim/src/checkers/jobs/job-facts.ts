/**
 * What the checkers of job control read at the end of a run. For each queue or partition of the job workload, it pairs
 * the model with what the cluster really did: the messages that a replica held, and the deliveries that clients saw.
 */

import type { MessageView } from "@kqueuey/queue";
import type { JobSettingsRecord } from "../../auditor/jobs/group-changes.ts";
import type { Run } from "../../auditor/jobs/schedule-rules.ts";
import type { Grant, Message, Queue } from "../../auditor/model.ts";
import type { GrantedMessage, MessageId } from "../../history/event.ts";
import type { Call, History } from "../../history/history.ts";
import type { CalmPeriods, Period } from "../calm-periods.ts";
import type { Evidence } from "../checker.ts";
import type { GroupAudit } from "../observed-groups.ts";
import { bodyIn, idOf, type Snapshot } from "./job-state.ts";

/** A message in a response. Each fencing token appears once. */
export interface Delivery extends GrantedMessage {
  readonly grantedAt: number;
  /** The model's record of the delivered message, and its grant of this token, which may be for another message. */
  readonly message: Message | undefined;
  readonly grant: Grant | undefined;
}

/** A message as it first appeared in a snapshot. */
export interface Arrival {
  readonly index: number;
  readonly view: MessageView;
  readonly id: MessageId;
  readonly body: string;
  /** False if the message was sent to this queue directly, and has not left it since. */
  readonly isMoved: boolean;
}

/** One queue or partition of the job workload. */
export interface JobQueue extends GroupAudit {
  readonly model: Queue;
  /** The model's records of all messages that were ever in the queue, in order. */
  readonly records: readonly Message[];
  readonly snapshots: readonly Snapshot[];
  readonly arrivals: readonly Arrival[];
  /** In the order of their fencing tokens. */
  readonly deliveries: readonly Delivery[];
}

/** The job attributes of a queue after a command, with true times. */
export interface TimedSettings extends JobSettingsRecord {
  /** When group 0 first applied the command. */
  readonly atMs: number;
  /** When a client first learned that the command had taken effect, if any did. */
  readonly confirmedAtMs: number | undefined;
}

/** The evidence of a whole run. */
export interface JobFacts {
  readonly queues: readonly JobQueue[];
  /** In the order of group 0's log. */
  readonly settings: readonly TimedSettings[];
  /** The runs of all schedules, in the order of group 0's log. */
  readonly runs: readonly Run[];
  /** Those of the runs that group 0 had not settled at the end. */
  readonly pendingRuns: readonly Run[];
  /** Whether the cluster finished all its work in time. */
  readonly drained: boolean;
  readonly calls: readonly Call[];
  readonly calm: CalmPeriods;
}

/** A check of one guarantee of job control. It yields a description of each violation. */
export interface JobCheck {
  readonly name: string;
  readonly promise: string;
  check(facts: JobFacts): Iterable<string | Evidence>;
}

/** While the cluster is calm, a waiting call is answered within this time after its answer exists. */
export const WAKE_MS = 400;

/** Collects the queues of the job workload. `snapshots` has an item for each of them. */
export function jobQueuesOf(
  groups: readonly (GroupAudit & { readonly snapshots: ReadonlyMap<number, Snapshot[]> })[],
  history: History,
): JobQueue[] {
  const queues = groups.flatMap(({ auditor, log, snapshots: byQueue }) =>
    [...auditor.allQueues.values()].flatMap((model) => {
      const snapshots = byQueue.get(model.id);
      if (snapshots === undefined) return [];
      const records = auditor.rules.messages.filter(({ queue }) => queue === model);
      const deliveries: Delivery[] = [];
      const arrivals = arrivalsOf({ auditor, log }, model, snapshots);
      return [{ auditor, log, model, records, snapshots, arrivals, deliveries }];
    }),
  );
  queues.sort((a, b) => a.model.firstNumber - b.model.firstNumber);
  for (const { invoked, completed } of history.calls()) {
    const { operation } = invoked;
    if (operation.kind !== "receive" || completed?.response.kind !== "granted") continue;
    for (const observed of completed.response.messages) {
      const queue = queues.findLast(
        ({ model }) => model.name === operation.queue && model.firstNumber <= observed.token,
      );
      queue?.deliveries.push(...deliveryOf(queue, observed));
    }
  }
  for (const { deliveries } of queues) deliveries.sort((a, b) => a.token - b.token);
  return queues;
}

/** Adds their times to the commands that have set job attributes. */
export function settingsOf(groups: readonly GroupAudit[], calls: readonly Call[]): TimedSettings[] {
  const confirmations = new Map<string, number>();
  for (const {
    invoked: { requestKey },
    completed,
  } of calls) {
    if (requestKey === undefined || completed?.response.kind !== "done") continue;
    const { atMs } = completed;
    confirmations.set(requestKey, Math.min(atMs, confirmations.get(requestKey) ?? atMs));
  }
  return groups.flatMap(({ auditor, log }) =>
    auditor.jobSettings.map((record) => ({
      atMs: log.timeOf(record.index),
      confirmedAtMs: confirmations.get(record.requestKey ?? ""),
      ...record,
    })),
  );
}

/** Returns the cluster time of the last entry that a Raft group had applied before the true time `ms`. */
export function clusterTimeBefore({ auditor, log }: GroupAudit, ms: number): number {
  return auditor.at(log.indexBefore(ms))?.now ?? 0;
}

function arrivalsOf(
  { auditor }: GroupAudit,
  model: Queue,
  snapshots: readonly Snapshot[],
): Arrival[] {
  const arrivals = new Map<string, Arrival>();
  for (const { index, messages } of snapshots) {
    for (const view of messages) {
      // A message that was replaced in place has a new body, and counts as a new arrival.
      const key = `${view.sequence} ${view.entry} ${view.offset}`;
      if (arrivals.has(key)) continue;
      const id = idOf(view);
      // A replacement in a slot has a position before the sequence number of its id.
      const isMoved = view.originQueue !== model.id || view.originSequence < view.sequence;
      arrivals.set(key, { index, view, id, isMoved, body: bodyIn(auditor, view) });
    }
  }
  return [...arrivals.values()];
}

/** A replayed response does not say when its messages were granted, and is left out. */
function deliveryOf(
  { model, records }: Pick<JobQueue, "model" | "records">,
  observed: GrantedMessage,
): Delivery[] {
  const { grantedAt, messageId, token } = observed;
  if (grantedAt === undefined) return [];
  const grant = model.grants[token - model.firstNumber];
  const message =
    grant?.message.id === messageId
      ? grant.message
      : records.findLast(({ id, arrivedAtMs }) => id === messageId && arrivedAtMs <= grantedAt);
  return [{ ...observed, grantedAt, message, grant }];
}

/** Returns the last attempt of a call if the cluster was calm and the queue's group kept its leader throughout. */
export function undisturbedAttempt(
  { completed }: Call,
  { auditor, log }: GroupAudit,
  calm: CalmPeriods,
): Period | undefined {
  if (completed?.attemptAtMs === undefined) return undefined;
  const attempt = { fromMs: completed.attemptAtMs, untilMs: completed.atMs };
  const termAt = (ms: number): number | undefined => auditor.at(log.indexBefore(ms))?.term;
  const keptLeader = termAt(attempt.fromMs) === termAt(attempt.untilMs + 1);
  return keptLeader && calm.covers(attempt) ? attempt : undefined;
}

/** Returns the length of the time that two periods share. It is negative if they share none. */
export function overlapMs(a: Period, b: Period): number {
  return Math.min(a.untilMs, b.untilMs) - Math.max(a.fromMs, b.fromMs);
}

/** Counts the items by key. */
export function countBy<Item, Key>(
  items: Iterable<Item>,
  keyOf: (item: Item) => Key,
): Map<Key, number> {
  const counts = new Map<Key, number>();
  for (const item of items) counts.set(keyOf(item), (counts.get(keyOf(item)) ?? 0) + 1);
  return counts;
}
