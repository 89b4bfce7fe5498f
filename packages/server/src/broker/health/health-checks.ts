/**
 * Judges the health of queues, for `kqueuey doctor`, the console and the alerts alike. A check reads the statistics of
 * every queue, and then the workers and some messages of the queues that the statistics make suspect.
 *
 * A check runs only when a caller asks for it. It does not depend on the caller, so concurrent callers share one, and
 * `reportHealth` then removes what each of them may not see. The result of an expensive check is reused for a time that
 * grows with its cost, which bounds the load that any number of open consoles can cause.
 */
import { AUDIT_SENDER, ownerOfManagedQueue } from "@kqueuey/contract";
import { RETENTION_OFF_MS } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { forEachInBatches } from "../batches.ts";
import type { CallContext } from "../call-context.ts";
import { withDeadline } from "../calls/deadline.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { sourceQueuesOf } from "../dead-letters/dead-letter-sources.ts";
import type { HealthApi, QueueAccess, QueueHealth, QueueHealthQuery } from "../health-api.ts";
import type { Inspector } from "../inspect/inspector.ts";
import { listWorkers } from "../inspect/queue-workers.ts";
import type { PeekedMessage } from "../inspect-api.ts";
import { diagnoseBacklog } from "./backlog.ts";
import { countMessages, type DiagnosedStats } from "./diagnosis-facts.ts";
import { type HealthCheck, type JudgedQueue, reportHealth } from "./health-report.ts";
import { peeksForDiagnosis } from "./job-diagnosis.ts";
import { diagnoseQueue, needsWorkerList, urgencyOf } from "./queue-diagnosis.ts";

/** A result is reused for this time for each full thousand queues, and for each full hundred examined queues. */
const REUSE_STEP_MS = 500;
const REUSE_MS_MAX = 25_000;
/** The time for examining the suspects. The health of those that remain is unknown. */
const EXAMINATION_MS_MAX = 3_000;
const CONCURRENT_EXAMINATIONS_MAX = 16;
/** The number of unconsumed queues whose first message is read, to recognise an audit queue. */
const CLASSIFIED_QUEUES_MAX = 100;
const FIRST_MESSAGE = { state: "all", after: 0, limit: 1, bodyBytes: 0 } as const;

/** A queue whose verdict the examination may still change. */
type Draft = { -readonly [Key in keyof JudgedQueue]: JudgedQueue[Key] };

/** Serves `getQueueHealth`. */
export class HealthChecks implements HealthApi {
  readonly #calls: QueueCalls;
  readonly #inspector: Pick<Inspector, "surveyQueues" | "peekMessages">;
  /** The check of all queues that is running, or whose result may be reused. */
  #shared: Promise<HealthCheck> | undefined;

  constructor(calls: QueueCalls, inspector: Pick<Inspector, "surveyQueues" | "peekMessages">) {
    this.#calls = calls;
    this.#inspector = inspector;
  }

  async getQueueHealth(
    context: CallContext,
    query: QueueHealthQuery,
    access?: QueueAccess,
  ): Promise<QueueHealth> {
    const check = query.queue === "" ? this.#checkAll() : this.#checkOne(context, query.queue);
    return reportHealth(this.#calls.host, await check, query, access);
  }

  #checkAll(): Promise<HealthCheck> {
    if (this.#shared !== undefined) return this.#shared;
    const forget = (): void => {
      this.#shared = undefined;
    };
    this.#shared = this.#check([]);
    this.#shared.then(({ queues, examinedCount }) => {
      const steps = Math.floor(queues.length / 1_000) + Math.floor(examinedCount / 100);
      if (steps === 0) forget();
      else this.#calls.host.after(Math.min(REUSE_MS_MAX, steps * REUSE_STEP_MS), forget);
    }, forget);
    return this.#shared;
  }

  async #checkOne(context: CallContext, queue: string): Promise<HealthCheck> {
    const { directory } = this.#calls;
    const location = await directory.findAtLeader(queue, context.signal);
    const target = directory.localAttributes(location)?.deadLetter;
    const store = target && directory.nameOf(target.queueId);
    // The rules count the dead letters among the jobs that have failed.
    return this.#check(store === undefined ? [queue] : [queue, store]);
  }

  /** Returns a queue's retention period, or undefined if it is off. */
  #retentionOf(queue: string): number | undefined {
    const { directory } = this.#calls;
    const location = directory.findLocal(queue);
    const retentionMs = location && directory.localAttributes(location)?.retentionMs;
    return retentionMs === RETENTION_OFF_MS ? undefined : retentionMs;
  }

  /** Checks the first of `names`, or all queues if it is empty. */
  async #check(names: readonly string[]): Promise<HealthCheck> {
    const { host, engine } = this.#calls;
    const [only] = names;
    const isWanted = (queue: string): boolean => only === undefined || queue === only;
    const survey = await this.#inspector.surveyQueues(names);
    const catalogue = engine.replica(METADATA_GROUP)?.machine;
    const namedStores = new Set<string>();
    if (only !== undefined && catalogue !== undefined && sourceQueuesOf(catalogue, only).length > 0)
      namedStores.add(only);
    await forEachInBatches(host, survey.queues, ({ stats: { queue, deadLetterQueue = queue } }) => {
      if (deadLetterQueue !== queue) namedStores.add(deadLetterQueue);
    });
    const isNamedAsStore = (queue: string): boolean =>
      ownerOfManagedQueue(queue) !== undefined ||
      namedStores.has(queue) ||
      catalogue?.subscriptions.ofDeadLetterQueue(queue).some((each) => each.isDeadLetterTrusted) ===
        true;
    const queues: Draft[] = [];
    await forEachInBatches(host, survey.queues, ({ stats: surveyed, tally, ledMs, countedMs }) => {
      if (!isWanted(surveyed.queue)) return;
      const { held = 0, live = 0 } = tally ?? {};
      const isDeadLetterQueue = live === 0 && (held > 0 || isNamedAsStore(surveyed.queue));
      const available = Math.max(0, surveyed.available - (surveyed.pausedBacklog?.available ?? 0));
      const pausedRetentionMs = surveyed.pausedBacklog && this.#retentionOf(surveyed.queue);
      const stats = { ledMs, isDeadLetterQueue, pausedRetentionMs, ...surveyed, available };
      const isExamined = !needsWorkerList(stats);
      queues.push({ stats, countedMs, diagnoses: diagnoseQueue(stats), isExamined });
    });
    const examinedCount = await this.#examineSuspects(queues);
    return { queues, unavailable: survey.unavailable.filter(isWanted), examinedCount };
  }

  /** Examines the most urgent queues first, and returns how many it has begun to examine. */
  async #examineSuspects(queues: readonly Draft[]): Promise<number> {
    const unconsumed = queues
      .filter(({ stats }) => isUnconsumed(stats))
      .sort((a, b) => countMessages(b.stats) - countMessages(a.stats));
    const classified = new Set(unconsumed.slice(0, CLASSIFIED_QUEUES_MAX));
    const suspects = queues
      .filter((queue) => !queue.isExamined || classified.has(queue))
      .sort((a, b) => urgencyOf(b.stats) - urgencyOf(a.stats));
    const { host } = this.#calls;
    const endMs = host.monotonicMs() + EXAMINATION_MS_MAX;
    const remaining = suspects.values();
    let count = 0;
    const examineRemaining = async (): Promise<void> => {
      for (const queue of remaining) {
        const leftMs = endMs - host.monotonicMs();
        if (leftMs <= 0) return;
        count += 1;
        await withDeadline(host, leftMs, (signal) =>
          this.#examine({ principal: "", signal }, queue, classified.has(queue)),
        );
      }
    };
    await Promise.all(Array.from({ length: CONCURRENT_EXAMINATIONS_MAX }, examineRemaining));
    return count;
  }

  async #examine(context: CallContext, draft: Draft, readsFirstMessage: boolean): Promise<void> {
    const { queue } = draft.stats;
    const peeks = readsFirstMessage ? [FIRST_MESSAGE] : peeksForDiagnosis(draft.stats);
    const [list, ...pages] = await Promise.all([
      draft.isExamined ? undefined : listWorkers(this.#calls, context, queue),
      ...peeks.map((peek) => this.#inspector.peekMessages(context, queue, peek)),
    ]);
    const messages = pages.flatMap((page) => page.messages);
    const first = readsFirstMessage ? messages[0] : undefined;
    if (first !== undefined && isAuditRecord(first))
      draft.stats = { ...draft.stats, isAuditQueue: true };
    draft.diagnoses = diagnoseQueue(draft.stats, list, messages);
    draft.isExamined = true;
  }
}

function isUnconsumed(stats: DiagnosedStats): boolean {
  return diagnoseBacklog(stats) === "unconsumed" && stats.isDeadLetterQueue !== true;
}

/** Only a node that has the setting knows the audit queue by its name. */
function isAuditRecord({ sender, attributes }: PeekedMessage): boolean {
  // The cluster also sends the messages of the schedules that a node has declared, but those have attributes.
  return sender === AUDIT_SENDER && attributes.length === 0;
}
