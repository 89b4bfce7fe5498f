/**
 * Checks that a job has used attempts only for runs that failed. An application cannot see a lease that never reached
 * a handler, so this check needs an observer of the network. Each attempt is judged by the worker that held its lease:
 * a fault excuses it only if that worker was still cut off when the lease ended.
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
}

/** What an observer of the network and of the faults knows. */
export interface LeaseObserver {
  /** Returns the leases of a message in the order in which they were granted. */
  leasesOf(messageId: string): readonly SentLease[];
  /** Whether a worker, or by default any worker, was unable to call the cluster at some time in this period. */
  wasCutOff(fromMs: number, untilMs: number, worker?: string): boolean;
  /** Whether the cluster may have granted a lease in this period that the observer has not seen. */
  mayHaveMissed(fromMs: number, untilMs: number): boolean;
  /** Whether the retry of a receive may have passed over an unavailable partition in this period. */
  mayHaveSkippedPartition(fromMs: number, untilMs: number): boolean;
}

/** A lease can end this much earlier than its node stated, because the clocks drift. */
const DRIFT_MS = 100;

/** Yields each attempt of a finished job that neither its handler nor a fault explains. */
export function* checkAttempts(
  job: Job,
  rules: JobRules,
  observer: LeaseObserver,
): Generator<Problem> {
  const leases = observer.leasesOf(job.messageId ?? "");
  const isDead =
    job.deadLetters !== undefined || (!rules.hasRedrives && countOutcomes(job, "dead") > 0);
  for (let at = -1; at < leases.length; at++) {
    const [lease, next] = [leases[at], leases[at + 1]];
    const firstUnused = next?.attempt ?? (isDead ? rules.attempts + 1 : 0);
    const fromMs = lease?.sentMs ?? job.createdMs;
    const endsMs = lease?.endsMs ?? fromMs + rules.leaseMs;
    const untilMs = next?.sentMs ?? job.endedMs ?? endsMs;
    // The guarantees let the leases of a lost response expire if their partition is unavailable for the retry.
    const isUnseenExcused =
      observer.mayHaveSkippedPartition(fromMs, untilMs) ||
      (observer.mayHaveMissed(fromMs, untilMs) && observer.wasCutOff(endsMs, untilMs));
    for (let attempt = lease?.attempt ?? 1; attempt < firstUnused; attempt++) {
      const own = attempt === lease?.attempt ? lease : undefined;
      const run = job.runs.findLast(({ token }) => own !== undefined && token === own.token);
      if (run?.end === "failed" && job.behaviour === "fatal") break;
      if (run?.end === "failed" || (isUnseenExcused && untilMs >= endsMs - DRIFT_MS)) continue;
      if (job.runs.some((each) => !each.isManaged && each.attempt === attempt)) continue;
      // A worker renews the lease of a job that has started, so that lease may have ended at any later time.
      if (own && observer.wasCutOff(endsMs, run ? untilMs : endsMs, own.worker)) continue;
      const reason = run ? `its run was ${run.end}` : "no handler started";
      const holder = own ? `${own.worker} from ${fromMs} to ${endsMs} ms` : "an unknown worker";
      yield ["attempts", `used attempt ${attempt}, leased to ${holder}, although ${reason}`];
    }
  }
}
