/**
 * Checks purges, which commit in group 0 and reach the queue's own group later. A purge must have removed the earlier
 * messages by the time of its response, and must not remove a message that was sent after its response.
 * `attribute-linearizability` checks the same for changes of attributes.
 */

import type { Message } from "../auditor/model.ts";
import type { History } from "../history/history.ts";
import { JOB_QUEUE_PREFIX } from "../workload/jobs/job-plan.ts";
import { SUBSCRIBER_PREFIX } from "../workload/topics/topic-plan.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import type { AppliedLog, ObservedGroups } from "./observed-groups.ts";
import { ViolationList } from "./violation-list.ts";

/** The period in which a purge may take effect, in true time. */
interface Purge {
  readonly call: number;
  readonly fromMs: number;
  /** Infinity if the purge's outcome is unknown. */
  untilMs: number;
}

/** Compares the time that each message spent in a queue with the queue's purges. */
export class PurgeOnce implements Checker {
  readonly name = "purge-once";
  readonly promise = "a purge takes effect once, between its request and its response";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #groups: Pick<ObservedGroups, "audits">;
  readonly #isForJobs: boolean;

  /** Each workload has its own queues and its own history. */
  constructor(groups: Pick<ObservedGroups, "audits">, workload: "ordinary" | "jobs" = "ordinary") {
    this.#groups = groups;
    this.#isForJobs = workload === "jobs";
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended({ history }: RunEnd): void {
    const purges = purgesOf(history);
    for (const { auditor, log } of this.#groups.audits.values()) {
      for (const message of auditor.rules.messages) {
        if (message.queue.name.startsWith(SUBSCRIBER_PREFIX)) continue;
        if (message.queue.name.startsWith(JOB_QUEUE_PREFIX) !== this.#isForJobs) continue;
        const what = check(message, log, purges.get(message.queue.name) ?? []);
        if (what !== undefined) this.#violations.report(`${message.body} ${what}`);
      }
    }
  }
}

/** Returns the purges of each queue that may have taken effect. A call and its repeats are one purge. */
function purgesOf(history: History): Map<string, Purge[]> {
  const byKey = new Map<string | undefined, Purge>();
  const byQueue = new Map<string, Purge[]>();
  for (const { invoked, completed } of history.calls()) {
    const { operation, requestKey, call, atMs } = invoked;
    if (operation.kind !== "purge" || completed?.response.kind === "rejected") continue;
    let purge = byKey.get(requestKey);
    if (purge === undefined) {
      purge = { call, fromMs: atMs, untilMs: Number.POSITIVE_INFINITY };
      byKey.set(requestKey, purge);
      byQueue.set(operation.queue, [...(byQueue.get(operation.queue) ?? []), purge]);
    }
    if (completed?.response.kind === "done") {
      purge.untilMs = Math.min(purge.untilMs, completed.atMs);
    }
  }
  return byQueue;
}

function check(message: Message, log: AppliedLog, purges: readonly Purge[]): string | undefined {
  const arrivedMs = log.timeOf(message.arrivedAt);
  // A message that survives a purge in transit left its queue when it entered the outbox.
  const transit = message.departures.find(({ isSurvivor }) => isSurvivor);
  const leftMs = log.timeOf(transit?.index ?? message.purgedAt ?? message.leftAt);
  const missed = purges.find(({ fromMs, untilMs }) => arrivedMs < fromMs && leftMs > untilMs);
  if (missed !== undefined) {
    return `was in ${message.queue.name} from ${arrivedMs} to ${leftMs}, despite the purge of call ${missed.call}`;
  }
  if (message.fate !== "purged" && message.purgedAt === undefined) return undefined;
  if (purges.some(({ fromMs, untilMs }) => fromMs <= leftMs && leftMs <= untilMs)) return undefined;
  return `was purged from ${message.queue.name} at ${leftMs}, when no purge was in progress`;
}
