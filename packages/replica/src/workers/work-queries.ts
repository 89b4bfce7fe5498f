/** Answers the queries about workers and running jobs from the leader's roster. */
import { type QueueId, queueId as toQueueId } from "@kqueuey/queue";
import { type InspectResult, LISTED_WORKERS_MAX } from "../api/inspect-query.ts";
import {
  LISTED_HOSTS_MAX,
  type MessageWorkers,
  type Outcomes,
  type PartitionWork,
  type PartitionWorkers,
  type RunningJob,
  type SoughtMessage,
  type WorkMetrics,
  type WorkQuery,
} from "../api/worker-activity.ts";
import { startOf } from "./grant-table.ts";
import { ageOf } from "./outcome-tally.ts";
import type { Worker } from "./worker-estimates.ts";
import type { WorkerRoster, WorkerRosterDeps } from "./worker-roster.ts";

/** A page of a group's workers ends with the queue that reaches this number of workers and queues. */
const PAGE_ROWS = 1_000;

/** The jobs that a worker holds, or all workers together. */
class HeldJobs {
  running = 0;
  waiting = 0;
  oldestStartMs: number = Number.POSITIVE_INFINITY;
  oldestSequence = 0;

  add(sequence: number, startMs: number, isWaiting: boolean): void {
    if (isWaiting) this.waiting += 1;
    else this.running += 1;
    if (isWaiting || startMs >= this.oldestStartMs) return;
    this.oldestStartMs = startMs;
    this.oldestSequence = sequence;
  }
}

interface Survey {
  readonly all: HeldJobs;
  readonly byWorker: ReadonlyMap<Worker | undefined, HeldJobs>;
}

/** Reads the roster. */
export class WorkQueries {
  readonly #roster: WorkerRoster;
  readonly #deps: WorkerRosterDeps;

  constructor(roster: WorkerRoster, deps: WorkerRosterDeps) {
    this.#roster = roster;
    this.#deps = deps;
  }

  execute(query: WorkQuery): InspectResult {
    this.#roster.estimates.advance(this.#deps.clusterNow());
    if (query.kind === "groupWorkers") return this.#groupWorkers(query.afterQueue, query.afterName);
    const { kind, queueId } = query;
    if (this.#deps.machine().leases.queue(queueId) === undefined) return { kind: "no-queue" };
    if (kind === "messageWorkers")
      return { kind, messages: this.#messageWorkers(queueId, query.messages) };
    const survey = this.#survey(queueId);
    return { kind, list: this.#list(queueId, survey, ""), work: this.#work(queueId, survey.all) };
  }

  /** Returns for how long this leader has seen the workers of its queues. */
  ledMs(): number {
    const nowMs = this.#deps.clusterNow();
    return ageOf(this.#roster.sinceMs ?? nowMs, nowMs);
  }

  metricsOf(queue: QueueId): WorkMetrics {
    const nowMs = this.#deps.clusterNow();
    const { longestRunMs, runCounts, runSumMs } = this.#roster.recordsOf(queue);
    const oldestRunningMs = ageOf(this.#survey(queue).all.oldestStartMs, nowMs);
    return {
      workers: this.#roster.estimates.of(queue, nowMs),
      oldestRunningMs,
      longestRunMs,
      runCounts,
      runSumMs,
    };
  }

  /** Unlike `metricsOf`, it does not visit the leases, so a scrape can call it for every queue. */
  outcomesOf(queue: QueueId): Outcomes {
    return this.#roster.recordsOf(queue).total.read("", this.#deps.clusterNow());
  }

  #groupWorkers(afterQueue: number, afterName: string): InspectResult {
    const machine = this.#deps.machine();
    const lists: PartitionWorkers[] = [];
    let rows = 0;
    const known = new Set(this.#roster.estimates.queues());
    const after = afterQueue === 0 ? 0 : toQueueId(afterQueue);
    for (const { id: queue, inFlight } of machine.loads({ after, max: Infinity })) {
      // A new leader has not yet heard from the workers that hold the jobs of its predecessor.
      if (inFlight === 0 && !known.has(queue)) continue;
      const list = this.#list(queue, this.#survey(queue), afterName);
      lists.push(list);
      rows += 1 + list.workers.length;
      if (rows >= PAGE_ROWS) return { kind: "groupWorkers", lists, nextAfterQueue: queue };
    }
    return { kind: "groupWorkers", lists, nextAfterQueue: 0 };
  }

  #survey(queue: QueueId): Survey {
    const all = new HeldJobs();
    const byWorker = new Map<Worker | undefined, HeldJobs>();
    this.#roster.recordsOf(queue).grants.forEachLease((grant, at, isWaiting) => {
      if (!byWorker.has(grant.worker)) byWorker.set(grant.worker, new HeldJobs());
      byWorker.get(grant.worker)?.add(grant.sequences[at] ?? 0, startOf(grant, at), isWaiting);
      all.add(grant.sequences[at] ?? 0, startOf(grant, at), isWaiting);
    });
    return { all, byWorker };
  }

  /** Lists one worker more than a response may have, so that the caller can tell whether there are further ones. */
  #list(queue: QueueId, { byWorker }: Survey, afterName: string): PartitionWorkers {
    const nowMs = this.#deps.clusterNow();
    const { estimates } = this.#roster;
    const known = [...estimates.workersOf(queue).values()];
    const sorted = known
      .filter(({ name }) => name > afterName)
      .sort((one, other) => (one.name < other.name ? -1 : 1));
    const workers = sorted.slice(0, LISTED_WORKERS_MAX + 1).map((worker) => {
      const { name, host, process } = worker;
      const held = byWorker.get(worker);
      const { failed, lastFailure, failedAgoMs } = worker.outcomes.read(host, nowMs);
      return {
        name,
        host,
        lastSeenAgoMs: ageOf(worker.seenAtMs, nowMs),
        isBusy: held !== undefined,
        startedAgoMs: process && ageOf(process.startedAtMs, nowMs),
        reportedAgoMs: process && ageOf(process.reportedAtMs, nowMs),
        concurrency: process?.concurrency,
        aborted: process?.aborted ?? 0,
        running: held?.running ?? 0,
        oldestJob: held && this.#oldestJob(queue, held),
        recentFailures: failed,
        lastFailure: failed > 0 ? lastFailure : "",
        lastFailedAgoMs: failedAgoMs[0],
      };
    });
    const { name = "", inFlight = 0 } = this.#deps.machine().leases.queue(queue) ?? {};
    const hasUnknown =
      byWorker.has(undefined) || (inFlight > 0 && !known.some((worker) => byWorker.has(worker)));
    return {
      queue: name,
      workers,
      isIncomplete: hasUnknown || (known.length > 0 && estimates.isFull),
    };
  }

  #work(queue: QueueId, held: HeldJobs): PartitionWork {
    const nowMs = this.#deps.clusterNow();
    const records = this.#roster.recordsOf(queue);
    const hosts = Array.from(records.hosts, ([host, tally]) => tally.read(host, nowMs));
    return {
      observedMs: ageOf(records.sinceMs, nowMs),
      runs: records.runCounts.reduce((sum, count) => sum + count),
      runSumMs: Math.min(records.runSumMs, Number.MAX_SAFE_INTEGER),
      longestRunMs: records.longestRunMs,
      running: (this.#deps.machine().leases.queue(queue)?.inFlight ?? 0) - held.waiting,
      oldestJob: this.#oldestJob(queue, held),
      total: records.total.read("", nowMs),
      hosts: hosts.sort((one, other) => other.failed - one.failed).slice(0, LISTED_HOSTS_MAX),
      crashes: this.#roster.crashesOf(queue).map(({ worker, process, atMs }) => ({
        worker: worker.name,
        host: worker.host,
        startedAgoMs: process && ageOf(process.startedAtMs, nowMs),
        agoMs: ageOf(atMs, nowMs),
      })),
    };
  }

  #oldestJob(queue: QueueId, held: HeldJobs): RunningJob | undefined {
    if (held.running === 0) return undefined;
    const { leases } = this.#deps.machine();
    return {
      queue: leases.queue(queue)?.name ?? "",
      messageId: leases.messageId(queue, held.oldestSequence),
      runningMs: ageOf(held.oldestStartMs, this.#deps.clusterNow()),
    };
  }

  #messageWorkers(queue: QueueId, messages: readonly SoughtMessage[]): MessageWorkers[] {
    const { leases } = this.#deps.machine();
    const { grants } = this.#roster.recordsOf(queue);
    // A search asks about every page, so only the leases of these messages' workers are visited.
    const tokens = new Set(
      messages.flatMap(({ sequence }) => leases.of(queue, sequence)?.token ?? []),
    );
    const processes = new Set([...tokens].flatMap((token) => grants.find(token)?.process ?? []));
    const waiting = new Set<number>();
    if (processes.size > 0)
      grants.forEachLease(({ firstToken }, at, isWaiting) => {
        if (isWaiting && tokens.has(firstToken + at)) waiting.add(firstToken + at);
      }, processes);
    const workers = this.#roster.workersOfAttempts(queue, messages);
    return messages.map(({ messageId, sequence }, at) => {
      const failedOn = workers[at] ?? [];
      const lease = leases.of(queue, sequence);
      // The message may be in another partition, which has the same sequence numbers.
      if (lease === undefined || leases.messageId(queue, sequence) !== messageId)
        return { heldBy: undefined, failedOn };
      const grant = grants.find(lease.token);
      // The message of a plain receive needs no handler, even if its process also has a worker.
      const isReported = grant?.renewals?.[lease.token - grant.firstToken]?.isWaiting === true;
      const isWaiting =
        waiting.has(lease.token) && (isReported || leases.isHeldByWorker(queue, sequence));
      const startMs =
        grant && !isWaiting ? startOf(grant, lease.token - grant.firstToken) : lease.grantedAtMs;
      const worker = grant?.worker?.name ?? (lease.worker || undefined);
      const runningMs = ageOf(startMs, this.#deps.clusterNow());
      return {
        heldBy: { worker, isWaiting, runningMs, ...(lease.isCancelled && { isCancelled: true }) },
        failedOn,
      };
    });
  }
}
