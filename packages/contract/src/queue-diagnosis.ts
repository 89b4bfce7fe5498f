/**
 * Explains why a queue's jobs are not running, in the words that the command line and the console both print.
 *
 * The first rule that applies wins, and a cause comes before its symptoms: crashing workers also look absent and fail
 * their jobs, hung handlers also fill a concurrency limit, and every incident leaves too few workers.
 */
import { describeBacklogLimit, diagnoseBacklog, isOldBacklog } from "./backlog.ts";
import { ownerOfManagedQueue } from "./managed-queues.ts";
import { formatCount, formatNames, formatShortDuration } from "./quantities.ts";
import type {
  DiagnosedStats,
  DiagnosedWorkers,
  ObservedHost,
  ObservedWork,
} from "./queue-evidence.ts";

/** Why a queue's jobs are not running. The texts contain workers' names and errors, which the caller must escape. */
export interface QueueDiagnosis {
  readonly kind:
    | "paused"
    | "crashing"
    | "slot_held"
    | "no_worker"
    | "host_failing"
    | "failing"
    | "stalled"
    | "limited"
    | "blocked"
    | "too_few_workers";
  readonly cause: string;
  readonly facts: string;
  readonly next: string;
}

type Evidence = DiagnosedStats & {
  readonly queue: string;
  readonly work: ObservedWork | undefined;
  /** The workers that hold a job or still poll. */
  readonly live: DiagnosedWorkers["workers"];
  readonly running: number;
  /** The available jobs, and those that workers have received but not started. */
  readonly waiting: number;
};
type Verdict = QueueDiagnosis | undefined;

/** Anything shorter is normal, such as the time that workers need to find a new leader. */
const SETTLE_MS = 10_000;
/** A worker that still polls is seen within this time, which exceeds the longest wait of a receive. */
const LIVE_MS = 25_000;
/** A wait is worth reporting from this length. */
const LONG_MS = 60_000;
/** An incident has ended if jobs finish and it has not recurred for this time. */
const RECURRENCE_MS = 120_000;
const CRASHES_MIN = 3;
const FAILURES_MIN = 5;
/** Fewer jobs that fail repeatedly are poison messages, which say nothing about the workers. */
const FAILING_JOBS_MIN = 3;
/** A job appears hung at this multiple of the longest run time, and is unusual at this multiple of the mean. */
const [HUNG_FACTOR, UNUSUAL_FACTOR] = [3, 20];

/** Whether a worker holds a job or still polls. */
export function isLiveWorker(worker: DiagnosedWorkers["workers"][number]): boolean {
  return worker.isBusy || worker.lastSeenAgoMs < LIVE_MS;
}

/** Whether the queue can have a diagnosis at all, so that it is worthwhile to list its workers. */
export function mayNeedDiagnosis(stats: DiagnosedStats): boolean {
  if (ownerOfManagedQueue(nameOf(stats)) !== undefined) return false;
  if (stats.isPaused) return stats.available > 0;
  if ((stats.recentFailures ?? 0) >= CRASHES_MIN) return true;
  return isOldBacklog(stats) || (stats.oldestMs >= SETTLE_MS && stats.deletedPerSecond === 0);
}

/**
 * Returns the diagnosis, or undefined if nothing is wrong. Without `list`, it says what the statistics alone support.
 * The statistics do not identify a named dead-letter queue, for which the caller should discard `no_worker`.
 */
export function diagnoseQueue(
  stats: DiagnosedStats,
  list: DiagnosedWorkers | undefined,
): QueueDiagnosis | undefined {
  if (!mayNeedDiagnosis(stats)) return undefined;
  const { work, workers = [] } = list ?? {};
  const live = workers.filter(isLiveWorker);
  const running = work?.running ?? stats.inFlight;
  const waiting = stats.available + Math.max(0, stats.inFlight - running);
  const evidence = { ...stats, queue: nameOf(stats), work, live, running, waiting };
  return (
    checkPause(evidence) ??
    checkCrashes(evidence) ??
    checkHeldSlots(evidence, sum(live, "concurrency") / 2) ??
    checkAbsence(evidence) ??
    checkHosts(evidence) ??
    checkFailures(evidence) ??
    checkStall(evidence) ??
    checkLimit(evidence) ??
    checkCapacity(evidence) ??
    checkHeldSlots(evidence, 1) ??
    checkGroups(evidence)
  );
}

function checkPause(evidence: Evidence): Verdict {
  if (!evidence.isPaused) return undefined;
  const next = `kqueuey queue resume ${evidence.queue}`;
  return { kind: "paused", cause: "the queue is paused", facts: describeLoad(evidence), next };
}

function checkCrashes(evidence: Evidence): Verdict {
  const { work, live } = evidence;
  if (work?.total === undefined) return undefined;
  const { crashes, lastCrashedAgoMs = 0 } = work.total;
  const hasResumed =
    evidence.running > 0 || (work.lastFinishedAgoMs ?? Infinity) < lastCrashedAgoMs;
  // A crash may be noticed only when a lease expires, after other workers have finished all remaining jobs.
  if ((hasResumed || evidence.waiting === 0) && lastCrashedAgoMs >= RECURRENCE_MS) return undefined;
  // The worker that has just crashed is no longer listed, and its replacement may still be starting.
  const starting = lastCrashedAgoMs < SETTLE_MS ? 1 : 0;
  // A deployment may kill every worker once, so only more crashes than workers prove a repetition.
  const repeats = (count: number, workers: number): boolean =>
    count >= CRASHES_MIN && count > workers + starting;
  const hosts = work.hosts.filter((host) => host.crashes > 0);
  const repeatsOnHost = hosts.some((each) => {
    const workers = live.filter(({ host }) => host === each.host).length;
    return workers > 0 && repeats(each.crashes, workers);
  });
  if (!repeatsOnHost && !repeats(crashes, live.length)) return undefined;
  return {
    kind: "crashing",
    cause: "workers keep crashing",
    facts: `${formatCount(crashes)} recent crashes${onHosts(hosts)}, the last ${formatAge(lastCrashedAgoMs)} ago; ${describeLoad(evidence)}`,
    next: "check the workers' logs and memory limits for the reason why they exit",
  };
}

function checkHeldSlots(evidence: Evidence, slotsMin: number): Verdict {
  const holders = evidence.live.filter(({ aborted = 0 }) => aborted > 0);
  const held = sum(holders, "aborted");
  if (held === 0 || held < slotsMin || evidence.waiting === 0) return undefined;
  const slots = `${formatCount(held)} of ${formatCount(sum(evidence.live, "concurrency"))} slots`;
  return {
    kind: "slot_held",
    cause: "a cancelled handler still holds its slot",
    facts: `${slots} held after a cancellation, timeout or lost lease; ${formatCount(evidence.waiting)} waiting`,
    next: `restart ${formatNames(holders.map(({ name }) => name))}, and make the handler stop when its signal is aborted`,
  };
}

function checkAbsence(evidence: Evidence): Verdict {
  const { queue, work, workers = 0 } = evidence;
  // A worker is counted for up to a minute after its last call, which covers a restart.
  if (diagnoseBacklog(evidence) !== "unconsumed" || workers > 0) return undefined;
  // Under a limit, the workers may hold no job, so a new leader must first give them time to return.
  if (evidence.limitedBy && (work?.observedMs ?? Infinity) < SETTLE_MS) return undefined;
  // A worker that hangs, or that waits for its application, makes no calls and so looks like an absent worker.
  const next = `start a worker for ${queue}, or read the log of a running one: it may be stuck, its application may be down, or its queue name, address or key may be wrong`;
  const hosts = work?.hosts.filter((host) => host.consecutiveFailures > 0) ?? [];
  const failures = work?.total?.consecutiveFailures ? `; ${describeStreak(work.total, hosts)}` : "";
  return {
    kind: "no_worker",
    cause: "no worker is receiving",
    facts: describeBacklog(evidence) + failures,
    next,
  };
}

function checkHosts(evidence: Evidence): Verdict {
  const { queue, work, live } = evidence;
  if (work?.total === undefined) return undefined;
  const failing = work.hosts.filter(
    (each) => isFailing(each, evidence) && live.some(({ host }) => host === each.host),
  );
  const [worst] = failing;
  if (worst === undefined) return undefined;
  const others = work.hosts.filter((host) => !isFailing(host, evidence));
  const finished = sum(others, "finished");
  // Where over a fifth of all attempts fail, some host has a streak by chance.
  if (sum(others, "failed") * 4 > finished) return undefined;
  const worksElsewhere =
    work.total.consecutiveFailures < worst.consecutiveFailures ||
    live.some((worker) => worker.isBusy && !failing.some(({ host }) => host === worker.host));
  if (!worksElsewhere || (others.length === 0 && work.hosts.length > 1)) return undefined;
  return {
    kind: "host_failing",
    cause: `jobs fail${onHosts(failing)}`,
    facts: `${formatCount(finished)} recently finished on other hosts; ${describeStreak(worst, [worst])}`,
    next: `stop or repair the workers${onHosts(failing)}: kqueuey workers ${queue}`,
  };
}

function checkFailures(evidence: Evidence): Verdict {
  const { queue, work, recentFailures = 0, failedPerSecond = 0, deadLetters = 0 } = evidence;
  const pending = evidence.available + evidence.inFlight + evidence.delayed;
  if (pending + deadLetters < FAILING_JOBS_MIN) return undefined;
  const command = pending === 0 ? `dlq list ${queue}` : `message peek ${queue} --state all`;
  const next = `read the errors, and fix the handler or what it calls: kqueuey ${command}`;
  if (work?.total === undefined) {
    if (recentFailures < FAILURES_MIN || failedPerSecond === 0 || evidence.deletedPerSecond > 0)
      return undefined;
    const facts = `${formatCount(recentFailures)} attempts failed in 15 minutes; nothing finished in the last few seconds`;
    return { kind: "failing", cause: "jobs are failing", facts, next };
  }
  if (!isFailing(work.total, evidence) || (work.lastFinishedAgoMs ?? Infinity) < SETTLE_MS)
    return undefined;
  // Retries may be far apart, so the incident lasts until jobs run for a while without failing.
  if ((work.total.lastFailedAgoMs ?? 0) >= LONG_MS && hasLongJob(work)) return undefined;
  const hosts = work.hosts.filter((host) => host.consecutiveFailures > 0);
  const facts = describeStreak(work.total, hosts);
  return { kind: "failing", cause: "every job fails", facts, next };
}

function checkStall(evidence: Evidence): Verdict {
  const { queue, work, running, waiting, live } = evidence;
  if (work === undefined) return undefined;
  const runningMs = Number(work.oldestJob?.runningMs ?? evidence.oldestMs);
  const quietMs = Math.min(Number(work.lastFinishedAgoMs ?? work.observedMs), runningMs);
  if (quietMs < LONG_MS) return undefined;
  const facts = `nothing finished for ${formatAge(quietMs)}; ${describeLoad(evidence)}`;
  const stall = { kind: "stalled", cause: "nothing finishes", facts } as const;
  if (running === 0) {
    if (sum(live, "concurrency") === 0 || diagnoseBacklog(evidence) !== "unconsumed")
      return undefined;
    return {
      ...stall,
      next: `check in their logs why the workers start no jobs: kqueuey workers ${queue}`,
    };
  }
  const next = `check what the oldest jobs wait for, and restart their workers if they are stuck: kqueuey workers ${queue}`;
  const longestMs = Number(work.longestRunMs ?? Infinity);
  if (runningMs > HUNG_FACTOR * longestMs) {
    const comparison = `earlier jobs took at most ${formatAge(Math.max(1, longestMs))}, so the oldest appears hung`;
    return { ...stall, facts: `${facts}; ${comparison}`, next };
  }
  const isUnusual = runningMs > UNUSUAL_FACTOR * Number(work.meanRunMs ?? 0);
  return waiting > 0 && isUnusual ? { ...stall, next } : undefined;
}

function checkLimit(evidence: Evidence): Verdict {
  const { limitedBy, work } = evidence;
  if (!limitedBy || diagnoseBacklog(evidence) === undefined) return undefined;
  // Until a new leader has seen a job finish, it cannot tell whether the long jobs that fill the limit are hung.
  if (limitedBy !== "rate" && work && work.lastFinishedAgoMs === undefined && hasLongJob(work))
    return undefined;
  return {
    kind: "limited",
    cause: `the queue is held back by ${describeBacklogLimit(evidence)}`,
    facts: describeBacklog(evidence),
    next: `if that is not intended, change the limit: kqueuey queue set ${evidence.queue} --help`,
  };
}

function checkCapacity(evidence: Evidence): Verdict {
  const { work, running, waiting, deletedPerSecond } = evidence;
  if (!isOldBacklog(evidence) || running === 0 || waiting <= running) return undefined;
  const slots = sum(evidence.live, "concurrency");
  if (evidence.receivesWaiting > 0 && (slots === 0 || running < slots)) return undefined;
  // The rate covers a few seconds, so it says little about jobs that take longer.
  const meanMs = Number(work?.meanRunMs ?? 0);
  const perSecond = meanMs >= 1_000 ? (running * 1_000) / meanMs : deletedPerSecond;
  const drainMs = (waiting * 1_000) / perSecond;
  if (perSecond === 0 || drainMs < LONG_MS) return undefined;
  return {
    kind: "too_few_workers",
    cause: "too few workers",
    facts: `${describeLoad(evidence)}, which will take about ${formatAge(drainMs)}`,
    next: "start more workers, or raise their concurrency",
  };
}

function checkGroups(evidence: Evidence): Verdict {
  if (diagnoseBacklog(evidence) !== "blocked") return undefined;
  const next = `find the message that holds back its group: kqueuey message peek ${evidence.queue} --state all`;
  return {
    kind: "blocked",
    cause: "a message group may be blocked",
    facts: describeBacklog(evidence),
    next,
  };
}

function hasLongJob({ oldestJob }: ObservedWork): boolean {
  return (oldestJob?.runningMs ?? 0) >= LONG_MS;
}

/** Unless several jobs are due, no success may have had a chance to end a streak, so it must be longer, and recent. */
function isFailing(
  { consecutiveFailures, failingJobs }: ObservedHost,
  evidence: Evidence,
): boolean {
  if (failingJobs < FAILING_JOBS_MIN) return false;
  if (evidence.waiting >= FAILING_JOBS_MIN) return consecutiveFailures >= FAILURES_MIN;
  return Math.min(consecutiveFailures, evidence.recentFailures ?? 0) >= 2 * FAILURES_MIN;
}

function describeStreak(streak: ObservedHost, hosts: ObservedWork["hosts"]): string {
  const { consecutiveFailures, lastFailedAgoMs = 0, lastFailure } = streak;
  const error = lastFailure === "" ? "" : `: ${lastFailure}`;
  if (consecutiveFailures === 1)
    return `the last attempt failed${onHosts(hosts)} ${formatAge(lastFailedAgoMs)} ago${error}`;
  return `${formatCount(consecutiveFailures)} attempts in a row failed${onHosts(hosts)}, the last ${formatAge(lastFailedAgoMs)} ago${error}`;
}

function describeBacklog(evidence: Evidence): string {
  return `${describeLoad(evidence)}; the oldest job is ${formatAge(evidence.oldestMs)} old`;
}

function describeLoad({ running, waiting, live }: Evidence): string {
  const hosts = onHosts(live.filter((worker) => (worker.running ?? 0) > 0));
  return `${running === 0 ? "" : `${formatCount(running)} running${hosts}; `}${formatCount(waiting)} waiting`;
}

function onHosts(items: readonly { readonly host?: string | undefined }[]): string {
  const hosts = [...new Set(items.flatMap(({ host }) => host || []))].sort();
  return hosts.length === 0 ? "" : ` on ${formatNames(hosts)}`;
}

function formatAge(ms: number | bigint): string {
  return formatShortDuration(Number(ms));
}

function sum<Key extends string>(
  items: readonly Partial<Record<NoInfer<Key>, number | undefined>>[],
  key: Key,
): number {
  return items.reduce((total, item) => total + (item[key] ?? 0), 0);
}

function nameOf(stats: DiagnosedStats): string {
  return "queue" in stats ? stats.queue : stats.name;
}
