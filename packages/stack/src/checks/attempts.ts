/**
 * Checks that a job has used attempts only for runs that failed. An application cannot see a lease that never reached
 * a handler, so this check needs an observer of the network. Each attempt is judged by the worker that held its lease:
 * a fault excuses it only if that worker was still cut off when the lease ended. If a worker of the client
 * never started a last attempt, it must also have claimed it.
 */
import { countOutcomes, type Job, type JobRules } from "./job.ts";
import type { Problem } from "./job-ending.ts";

/** A lease that a node has sent to a worker, whether or not the response arrived. */
export interface SentLease {
  readonly worker: string;
  readonly token: number;
  readonly attempt: number;
  readonly sentMs: number;
  /** When the lease ends unless it is renewed. */
  readonly endsMs: number;
  /** Whether the worker has sent a claim, which may not have arrived. */
  isClaimed?: boolean;
}

/** What an observer of the network and of the faults knows. */
export interface LeaseObserver {
  /** Returns the leases of a message in the order in which they were granted. */
  leasesOf(messageId: string): readonly SentLease[];
  /** Counts the faults that kept a worker, or by default any worker, from calling the cluster in this period. */
  countCutOffs(fromMs: number, untilMs: number, worker?: string): number;
  /** Whether the cluster may have granted a lease in this period that the observer has not seen. */
  mayHaveMissed(fromMs: number, untilMs: number): boolean;
  /** Whether the retry of a receive may have passed over an unavailable partition in this period. */
  mayHaveSkippedPartition(fromMs: number, untilMs: number): boolean;
}

/** A lease can end this much earlier than its node stated, because the clocks drift. */
const DRIFT_MS = 100;

/** An attempt that a job has used, and what is known about its lease. */
interface UsedAttempt {
  readonly attempt: number;
  /** Undefined if the observer has not seen the lease. */
  readonly lease: SentLease | undefined;
  /** The attempt began and ended between `fromMs` and `untilMs`. Its lease cannot have expired before `endsMs`. */
  readonly fromMs: number;
  readonly endsMs: number;
  readonly untilMs: number;
}

/** Checks the attempts of the jobs of one queue. */
export class AttemptChecker {
  readonly #rules: JobRules;
  readonly #observer: LeaseObserver;
  /** For each worker of the client, how many jobs its handlers can start at once. */
  readonly #capacities = new Map<string, number>();
  /** For each worker, how many of its claims were never followed by a start. */
  readonly #lostClaims = new Map<string, number>();
  #hasPlainConsumers = false;

  constructor(rules: JobRules, observer: LeaseObserver) {
    this.#rules = rules;
    this.#observer = observer;
  }

  /** Registers a worker of the client, which claims its last attempts. */
  addWorker(name: string, capacity: number): void {
    this.#capacities.set(name, capacity);
  }

  /** Records that the queue also has a consumer for which every delivery counts. */
  addPlainConsumer(): void {
    this.#hasPlainConsumers = true;
  }

  /** Yields each attempt of a finished job that neither its handler nor a fault explains. */
  *check(job: Job): Generator<Problem> {
    let fatalFromMs: number | undefined;
    for (const used of this.#usedAttempts(job)) {
      const { attempt, lease, fromMs, endsMs } = used;
      const run = job.runs.findLast(({ token }) => lease !== undefined && token === lease.token);
      // A fatal failure uses all remaining attempts.
      if (run?.end === "failed" && job.behaviour === "fatal") fatalFromMs = fromMs;
      if (run?.end === "failed" || fromMs === fatalFromMs) continue;
      if (job.runs.some((each) => !each.isManaged && each.attempt === attempt)) continue;
      const needsClaim = attempt === this.#rules.attempts && this.#wasLeasedToWorker(used);
      const reason = run ? `its run was ${run.end}` : "no handler started";
      const holder = lease ? `${lease.worker} from ${fromMs} to ${endsMs} ms` : "an unknown worker";
      const what = `used attempt ${attempt}, leased to ${holder}, although ${reason}`;
      if (needsClaim && run === undefined) {
        if (!this.#countLostClaim(used)) yield ["last-attempts", what];
      } else if (
        !this.#wasCutOff(used, run !== undefined) &&
        (needsClaim || !this.#mayBeUnseen(used))
      )
        yield ["attempts", what];
    }
  }

  *#usedAttempts(job: Job): Generator<UsedAttempt> {
    const { attempts, hasRedrives, leaseMs } = this.#rules;
    const leases = this.#observer.leasesOf(job.messageId ?? "");
    const isDead =
      job.deadLetters !== undefined || (!hasRedrives && countOutcomes(job, "dead") > 0);
    for (let at = -1; at < leases.length; at++) {
      const [seen, next] = [leases[at], leases[at + 1]];
      const firstUnused = next?.attempt ?? (isDead ? attempts + 1 : 0);
      const fromMs = seen?.sentMs ?? job.createdMs;
      const endsMs = seen?.endsMs ?? fromMs + leaseMs;
      const untilMs = next?.sentMs ?? job.endedMs ?? endsMs;
      for (let attempt = seen?.attempt ?? 1; attempt < firstUnused; attempt++)
        yield {
          attempt,
          lease: attempt === seen?.attempt ? seen : undefined,
          fromMs,
          endsMs,
          untilMs,
        };
    }
  }

  /** Whether no plain consumer can have used the attempt. */
  #wasLeasedToWorker(used: UsedAttempt): boolean {
    if (!this.#hasPlainConsumers) return true;
    return this.#capacities.has(used.lease?.worker ?? "") && !this.#mayBeUnseen(used);
  }

  /** A worker can be lost between a claim and the start. Returns whether that explains the attempt. */
  #countLostClaim(used: UsedAttempt): boolean {
    if (used.lease?.isClaimed !== true || !this.#wasCutOff(used, true)) return false;
    const { worker } = used.lease;
    const claims = (this.#lostClaims.get(worker) ?? 0) + 1;
    this.#lostClaims.set(worker, claims);
    const losses = this.#observer.countCutOffs(0, Number.POSITIVE_INFINITY, worker);
    return claims <= losses * (this.#capacities.get(worker) ?? 0);
  }

  /** A lease that its worker has renewed may have ended at any later time. */
  #wasCutOff({ lease, endsMs, untilMs }: UsedAttempt, isRenewed: boolean): boolean {
    if (lease === undefined) return false;
    return this.#observer.countCutOffs(endsMs, isRenewed ? untilMs : endsMs, lease.worker) > 0;
  }

  /** Whether a lease whose response reached no consumer may have expired. */
  #mayBeUnseen({ fromMs, endsMs, untilMs }: UsedAttempt): boolean {
    const observer = this.#observer;
    if (untilMs < endsMs - DRIFT_MS) return false;
    // The guarantees let the leases of a lost response expire if their partition is unavailable for the retry.
    if (observer.mayHaveSkippedPartition(fromMs, untilMs)) return true;
    return observer.mayHaveMissed(fromMs, untilMs) && observer.countCutOffs(endsMs, untilMs) > 0;
  }
}
