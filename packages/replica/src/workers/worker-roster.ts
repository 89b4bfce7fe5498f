/**
 * Records at a leader who holds each job and how attempts have ended. The records are bounded and not replicated, so
 * what a failover or a limit has lost is unknown. All times are cluster times. work-queries.ts reads the records.
 */
import type { HotWorkerReport } from "@kqueuey/contract";
import type {
  CurrentLease,
  GrantedOutcome,
  LeaseObserver,
  ObservedFailure,
  QueueId,
  QueueMachine,
} from "@kqueuey/queue";
import type { RenewedLease, WorkerName } from "../api/engine-request.ts";
import { RUN_TIME_BOUNDS_MS, type SoughtMessage } from "../api/worker-activity.ts";
import { GrantTable, startOf } from "./grant-table.ts";
import { ageOf, OutcomeTally, RECENT_PERIOD_MS } from "./outcome-tally.ts";
import { type Worker, WorkerEstimates, type WorkerProcess } from "./worker-estimates.ts";

/** A Raft group remembers the workers of one to two times this many failed attempts. */
export const ATTEMPTS_MAX = 10_000;
/** The hosts of all queues together. */
export const HOSTS_MAX = 10_000;
/** The crashes of all queues together. */
export const CRASHES_MAX = 1_000;
/** A longer uptime would not fit the wire format. */
const UPTIME_MS_MAX = 2 ** 46;

/** The collaborators of {@link WorkerRoster}. */
export interface WorkerRosterDeps {
  machine(): Pick<QueueMachine, "leases" | "loads" | "history" | "isLeased" | "now">;
  clusterNow(): number;
}

/** The records of one queue or partition. They are kept until it is deleted. */
export interface QueueRecords {
  readonly sinceMs: number;
  readonly grants: GrantTable;
  readonly total: OutcomeTally;
  readonly hosts: Map<string, OutcomeTally>;
  readonly runCounts: number[];
  runSumMs: number;
  longestRunMs: number;
}

/** A process that has abandoned its leases. */
interface Crash {
  readonly queue: QueueId;
  readonly worker: Worker;
  readonly process: WorkerProcess | undefined;
  readonly atMs: number;
  /** True if the only evidence is an expired lease. */
  readonly isPresumed: boolean;
}

/** The records of one period of leadership. */
export class WorkerRoster implements LeaseObserver {
  readonly estimates: WorkerEstimates = new WorkerEstimates(() => this.#sweep());
  readonly #deps: WorkerRosterDeps;
  readonly #queues = new Map<QueueId, QueueRecords>();
  readonly #usage = { leases: 0, hosts: 0 };
  #attempts = new Map<string, string>();
  #olderAttempts = new Map<string, string>();
  #crashes: Crash[] = [];
  #sinceMs: number | undefined;

  constructor(deps: WorkerRosterDeps) {
    this.#deps = deps;
  }

  /** False until the leader has applied the entries of earlier terms and synchronized its clock. */
  get hasStarted(): boolean {
    return this.#sinceMs !== undefined;
  }

  /** The cluster time at which it has started. */
  get sinceMs(): number | undefined {
    return this.#sinceMs;
  }

  /** Starts to observe the state machine, unless it has already started. */
  start(): void {
    if (this.hasStarted) return;
    this.#sinceMs = this.#deps.clusterNow();
    this.#deps.machine().leases.observe(this);
  }

  stop(): void {
    this.#deps.machine().leases.observe(undefined);
  }

  /** Records a worker's report, and the leases that it renews. A new leader learns their holder from this. */
  onReport(
    queue: QueueId,
    { text, isName }: WorkerName,
    report: HotWorkerReport | undefined,
    renewals: readonly RenewedLease[] = [],
  ): void {
    const { leases } = this.#deps.machine();
    if (leases.queue(queue) === undefined) return;
    const nowMs = this.#deps.clusterNow();
    this.estimates.advance(nowMs);
    const { grants } = this.recordsOf(queue);
    const worker = this.estimates.see(queue, text, isName, nowMs);
    if (worker !== undefined && report !== undefined) applyReport(worker, report, nowMs);
    for (const { sequence, token, runningMs } of renewals) {
      const lease = leases.of(queue, sequence);
      if (lease?.token !== token) continue;
      if (grants.find(token) === undefined) adopt(grants, lease, worker);
      const grant = grants.find(token);
      if (grant === undefined) continue;
      // A worker that was removed after a crash has a new record if its name is still in use.
      if (grant.worker === undefined || grant.worker.name === worker?.name) grant.worker = worker;
      grant.process = grant.worker?.process;
      if (runningMs === undefined && report === undefined) continue;
      const atMs = Math.max(grant.atMs, nowMs - (runningMs ?? 0));
      grant.renewals ??= [];
      grant.renewals[token - grant.firstToken] = { atMs, isWaiting: runningMs === undefined };
    }
  }

  /** Records the leases that a receive has returned. */
  onGrant(name: string, outcome: GrantedOutcome): void {
    const { queueId, grantFirst: firstToken, count, leaseMs, nowMs: atMs } = outcome;
    const worker = this.estimates.workersOf(queueId).get(name);
    const { grants } = this.recordsOf(queueId, outcome.replayed ? undefined : firstToken);
    if (outcome.replayed || grants.find(firstToken) !== undefined || count < outcome.grantCount) {
      const leases = Array.from({ length: count }, (_, at) => ({
        sequence: outcome.sequences[at] ?? 0,
        token: outcome.tokens[at] ?? 0,
        runningMs: undefined,
      }));
      this.onReport(queueId, { text: name, isName: worker?.isName === true }, undefined, leases);
      return;
    }
    const sequences = new Array<number>(count);
    for (let at = 0; at < count; at++) sequences[at] = outcome.sequences[at] ?? 0;
    grants.add(worker, { firstToken, atMs, leaseMs, sequences });
  }

  onFinished(queue: QueueId, firstToken: number, count: number): void {
    const records = this.recordsOf(queue);
    const nowMs = this.#deps.machine().now;
    records.total.countFinished(count, nowMs);
    for (let done = 0, length = 1; done < count; done += length, length = 1) {
      const grant = records.grants.find(firstToken + done);
      if (grant === undefined) continue;
      const at = firstToken + done - grant.firstToken;
      if (grant.renewals === undefined)
        length = Math.min(count - done, grant.sequences.length - at);
      countRuns(records, ageOf(startOf(grant, at), nowMs), length);
      records.grants.acknowledge(grant, length);
      if (grant.worker === undefined) continue;
      seeIfUnnamed(grant.worker, nowMs);
      grant.worker.outcomes.countFinished(length, nowMs);
      this.#hostOf(records, grant.worker)?.countFinished(length, nowMs);
    }
  }

  onExtended(queue: QueueId, token: number): void {
    const worker = this.#queues.get(queue)?.grants.find(token)?.worker;
    if (worker !== undefined) seeIfUnnamed(worker, this.#deps.machine().now);
  }

  onFailed(queue: QueueId, { sequence, token, failure, failedAtMs }: ObservedFailure): void {
    const { now, leases } = this.#deps.machine();
    const records = this.recordsOf(queue);
    records.total.countFailure(sequence, failure, now);
    const worker = records.grants.find(token)?.worker;
    if (worker === undefined) return;
    worker.outcomes.countFailure(sequence, failure, now);
    this.#hostOf(records, worker)?.countFailure(sequence, failure, now);
    if (this.#attempts.size >= ATTEMPTS_MAX) {
      this.#olderAttempts = this.#attempts;
      this.#attempts = new Map();
    }
    this.#attempts.set(
      attemptKey(queue, leases.messageId(queue, sequence), failedAtMs),
      worker.name,
    );
  }

  onAbandoned(queue: QueueId, token: number, hasExpired: boolean): void {
    const grant = this.recordsOf(queue).grants.find(token);
    if (grant?.worker === undefined) return;
    const { worker, process, leaseMs } = grant;
    const atMs = this.#deps.machine().now;
    // An SQS consumer has no name, and lets a lease expire whenever a job fails.
    const hasVanished = worker.isName && atMs - worker.seenAtMs >= leaseMs / 3;
    if (hasExpired && !hasVanished && !hasRestarted(worker, process)) return;
    // After an expiry the worker is kept, because its next call would disprove the crash.
    if (!hasExpired && !hasRestarted(worker, process)) this.estimates.forget(queue, worker);
    const known = this.#crashes.findLast(
      (each) => each.worker === worker && each.process === process,
    );
    if (known !== undefined && !isDisproved(known)) return;
    const crash = { queue, worker, process, atMs, isPresumed: hasExpired };
    if (this.#crashes.push(crash) > CRASHES_MAX) this.#crashes.shift();
  }

  /**
   * Returns the workers of the failed attempts of each message, or "" for an unknown one. The queue's history has the
   * workers that this leader has not seen or has forgotten.
   */
  workersOfAttempts(queue: QueueId, messages: readonly SoughtMessage[]): string[][] {
    const observed = (key: string): string | undefined =>
      this.#attempts.get(key) ?? this.#olderAttempts.get(key);
    const unknownTimes = messages.flatMap(({ messageId, failedAtMs }) =>
      failedAtMs.filter((atMs) => observed(attemptKey(queue, messageId, atMs)) === undefined),
    );
    const failures = this.#deps
      .machine()
      .history.failuresAt(queue, new Set(unknownTimes), this.#deps.clusterNow());
    const recorded = new Map(
      failures.map(({ messageId, failedAtMs, worker }) => [
        attemptKey(queue, messageId, failedAtMs),
        worker,
      ]),
    );
    return messages.map(({ messageId, failedAtMs }) =>
      failedAtMs.map((atMs) => {
        const key = attemptKey(queue, messageId, atMs);
        return observed(key) ?? recorded.get(key) ?? "";
      }),
    );
  }

  /** Returns the recent crashes of a queue's workers. */
  crashesOf(queue: QueueId): readonly Crash[] {
    return this.#crashes.filter((crash) => crash.queue === queue && !isDisproved(crash));
  }

  /** Returns the records of a queue. New records start with the leases below `tokenEnd` that earlier leaders granted. */
  recordsOf(queue: QueueId, tokenEnd: number = Number.POSITIVE_INFINITY): QueueRecords {
    return this.#queues.get(queue) ?? this.#createRecords(queue, tokenEnd);
  }

  #createRecords(queue: QueueId, tokenEnd: number): QueueRecords {
    const machine = this.#deps.machine();
    const grants = new GrantTable(
      this.#usage,
      (sequence, token) => machine.isLeased(queue, sequence, token),
      (sequence, token) => machine.leases.mayRevive(queue, sequence, token),
    );
    const inherited = machine.leases.list(queue).filter(({ token }) => token < tokenEnd);
    for (const lease of inherited) {
      // The history does not say whether the worker has chosen its name.
      const isName = !lease.worker.includes("@");
      adopt(grants, lease, this.estimates.see(queue, lease.worker, isName, lease.grantedAtMs));
    }
    const records = {
      sinceMs: (inherited.length > 0 ? this.#sinceMs : undefined) ?? this.#deps.clusterNow(),
      grants,
      total: new OutcomeTally(),
      hosts: new Map<string, OutcomeTally>(),
      runCounts: new Array<number>(RUN_TIME_BOUNDS_MS.length + 1).fill(0),
      runSumMs: 0,
      longestRunMs: 0,
    };
    this.#queues.set(queue, records);
    return records;
  }

  #hostOf({ hosts }: QueueRecords, { host }: Worker): OutcomeTally | undefined {
    if (!hosts.has(host) && this.#usage.hosts < HOSTS_MAX) {
      hosts.set(host, new OutcomeTally());
      this.#usage.hosts += 1;
    }
    return hosts.get(host);
  }

  /** Drops the records that are out of date, and returns the workers that hold a message. */
  #sweep(): ReadonlySet<Worker | undefined> {
    const { leases } = this.#deps.machine();
    const recentMs = this.#deps.clusterNow() - 2 * RECENT_PERIOD_MS;
    const busy = new Set<Worker | undefined>();
    this.#crashes = this.#crashes.filter((crash) => crash.atMs > recentMs && !isDisproved(crash));
    this.#usage.hosts = 0;
    for (const [queue, { grants, hosts }] of this.#queues) {
      for (const { worker } of grants.sweep()) busy.add(worker);
      for (const [host, { endedAtMs }] of hosts) if (endedAtMs <= recentMs) hosts.delete(host);
      if (leases.queue(queue) === undefined) this.#queues.delete(queue);
      else this.#usage.hosts += hosts.size;
    }
    return busy;
  }
}

/** A report that arrives late suggests a later start, so only a start after the previous report counts as a restart. */
function applyReport(worker: Worker, report: HotWorkerReport, nowMs: number): void {
  const { uptimeMs, concurrency, aborted } = report;
  const known = worker.process;
  const startedAtMs = nowMs - Math.min(uptimeMs, UPTIME_MS_MAX);
  const process = { startedAtMs, reportedAtMs: nowMs, concurrency, aborted };
  if (known === undefined || startedAtMs > known.reportedAtMs) worker.process = process;
  else Object.assign(known, process, { startedAtMs: Math.min(startedAtMs, known.startedAtMs) });
  if (report.host !== "") worker.host = report.host;
}

function adopt(grants: GrantTable, lease: CurrentLease, worker: Worker | undefined): void {
  const { token: firstToken, grantedAtMs: atMs, sequence } = lease;
  grants.add(worker, { firstToken, atMs, leaseMs: 0, sequences: [sequence] });
}

function countRuns(records: QueueRecords, runMs: number, count: number): void {
  let bucket = 0;
  while (runMs > (RUN_TIME_BOUNDS_MS[bucket] ?? runMs)) bucket += 1;
  records.runCounts[bucket] = (records.runCounts[bucket] ?? 0) + count;
  records.runSumMs += runMs * count;
  records.longestRunMs = Math.max(records.longestRunMs, runMs);
}

/** A message keeps its id and the times of its attempts when it becomes a dead letter or a history record. */
function attemptKey(queue: QueueId, messageId: string, failedAtMs: number): string {
  return [queue, messageId, failedAtMs].join();
}

function hasRestarted(worker: Worker, process: WorkerProcess | undefined): boolean {
  return process !== undefined && process !== worker.process;
}

/** Whether a process whose lease expired has called again. */
function isDisproved({ worker, process, atMs, isPresumed }: Crash): boolean {
  return isPresumed && worker.seenAtMs > atMs && !hasRestarted(worker, process);
}

/** A worker without a name, such as an SQS consumer, sends no reports, so its calls on its leases show that it runs. */
function seeIfUnnamed(worker: Worker, nowMs: number): void {
  if (!worker.isName) worker.seenAtMs = Math.max(worker.seenAtMs, nowMs);
}
