/**
 * Explains why a queue's jobs are not running, in the words that the command line and the console both print.
 *
 * The first rule that applies wins, and a cause comes before its symptoms: crashing workers also look absent and fail
 * their jobs, hung handlers also fill a concurrency limit, and every incident leaves too few workers. Only a loss
 * of jobs comes before its cause, which it then includes.
 */
import { describeBacklogLimit, diagnoseBacklog, isOldBacklog } from "./backlog.ts";
import {
  countMessages,
  describeBacklog,
  describeLoad,
  describeStreak,
  type Evidence,
  formatAge,
  HUNG_FACTOR,
  LONG_MS,
  nameOf,
  onHosts,
  type QueueDiagnosis,
  sum,
  type Verdict,
} from "./diagnosis-facts.ts";
import { isFifoQueueName } from "./ids.ts";
import {
  checkEndlessRetries,
  checkExpiry,
  checkGroups,
  checkHungJob,
  checkParents,
  isExpiring,
  mayRetryEndlessly,
} from "./job-diagnosis.ts";
import { checkLoss, isLosingJobs } from "./loss-diagnosis.ts";
import { AUDIT_SENDER, ownerOfManagedQueue } from "./managed-queues.ts";
import { formatCount, formatNames } from "./quantities.ts";
import type {
  DiagnosedMessage,
  DiagnosedStats,
  DiagnosedWorkers,
  ObservedHost,
  ObservedWork,
} from "./queue-evidence.ts";

/** Anything shorter is normal, such as the time that workers need to find a new leader. */
const SETTLE_MS = 10_000;
/** A worker that still polls is seen within this time, which exceeds the longest wait of a receive. */
const LIVE_MS = 25_000;
/** A worker that holds a job is marked after this long without a call, so that a page shows that within a minute. */
const SILENT_MS = 50_000;
/** An incident has ended if jobs finish and it has not recurred for this time. */
const RECURRENCE_MS = 120_000;
const CRASHES_MIN = 3;
const FAILURES_MIN = 5;
/** Fewer jobs that fail repeatedly are poison messages, which say nothing about the workers. */
const FAILING_JOBS_MIN = 3;
/** A job is unusual at this multiple of the mean run time. */
const UNUSUAL_FACTOR = 20;
/** A backlog is an ordinary burst if it is younger than this, and the workers will clear it within this time. */
const BURST_MS = 900_000;

/** Whether a worker holds a job or still polls. */
export function isLiveWorker(worker: DiagnosedWorkers["workers"][number]): boolean {
  return worker.isBusy || worker.lastSeenAgoMs < LIVE_MS;
}

/**
 * Names a worker's state. A process that has ended stays listed for up to a minute as `not polling`, or as `silent`
 * until its leases expire. A silent worker may also be alive, because an SQS consumer need not call during a job.
 */
export function stateOfWorker(worker: DiagnosedWorkers["workers"][number]): string {
  if (worker.isBusy) return worker.lastSeenAgoMs < SILENT_MS ? "busy" : "silent";
  return isLiveWorker(worker) ? "idle" : "not polling";
}

/** Whether the queue can have a diagnosis at all, so that it is worthwhile to list its workers. */
export function mayNeedDiagnosis(stats: DiagnosedStats): boolean {
  if (ownerOfManagedQueue(nameOf(stats)) !== undefined) return false;
  if (isLosingJobs(stats) || (stats.stalledParents ?? 0) > 0) return true;
  if (stats.isPaused) return stats.available > 0;
  if ((stats.recentFailures ?? 0) >= CRASHES_MIN) return true;
  if (isExpiring(stats) || mayRetryEndlessly(stats)) return true;
  return isOldBacklog(stats) || (stats.oldestMs >= SETTLE_MS && stats.deletedPerSecond === 0);
}

/**
 * Returns the diagnosis, or undefined if nothing is wrong. `messages` are the results of `peeksForDiagnosis`. Without
 * them or `list`, it says what the other evidence supports.
 */
export function diagnoseQueue(
  stats: DiagnosedStats,
  list: DiagnosedWorkers | undefined,
  messages?: readonly DiagnosedMessage[],
): QueueDiagnosis | undefined {
  if (!mayNeedDiagnosis(stats)) return undefined;
  const { work, workers = [] } = list ?? {};
  const live = workers.filter(isLiveWorker);
  const running = work?.running ?? stats.inFlight;
  const waiting = stats.available + Math.max(0, stats.inFlight - running);
  // Only a node that has the setting marks the audit queue, and a node of the previous release never does.
  const isAuditQueue = stats.isAuditQueue || messages?.some(isAuditRecord);
  const queue = nameOf(stats);
  const evidence = { ...stats, queue, isAuditQueue, work, messages, live, running, waiting };
  const found = findCause(evidence);
  // Nothing has to consume the audit queue or a dead-letter queue.
  const needsNoWorker = isAuditQueue || stats.isDeadLetterQueue;
  const backlog = needsNoWorker && found?.kind === "no_worker" ? undefined : found;
  const cause = checkLoss(evidence, backlog) ?? backlog;
  if (cause === undefined || !stats.recentExpiries) return cause;
  return {
    ...cause,
    facts: `${formatCount(stats.recentExpiries)} recently expired; ${cause.facts}`,
  };
}

/** The cluster also sends the messages of the schedules that a node has declared, but those have attributes. */
function isAuditRecord({ sender, attributes }: DiagnosedMessage): boolean {
  return sender === AUDIT_SENDER && Object.keys(attributes).length === 0;
}

function findCause(evidence: Evidence): Verdict {
  return (
    checkPause(evidence) ??
    checkCrashes(evidence) ??
    checkHeldSlots(evidence, sum(evidence.live, "concurrency") / 2) ??
    checkAbsence(evidence) ??
    checkHosts(evidence) ??
    checkFailures(evidence) ??
    checkStall(evidence) ??
    checkHungJob(evidence) ??
    checkExpiry(evidence) ??
    checkEndlessRetries(evidence) ??
    checkGroups(evidence) ??
    checkFailureRate(evidence) ??
    checkParents(evidence) ??
    checkLimit(evidence) ??
    checkCapacity(evidence) ??
    checkHeldSlots(evidence, 1)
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
  const { work, recentFailures = 0, failedPerSecond = 0 } = evidence;
  if (!hasSeveralJobs(evidence)) return undefined;
  const next = adviseOnFailures(evidence);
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

/** Finds the failures that successes interrupt, such as those of one customer's jobs, which never form a streak. */
function checkFailureRate(evidence: Evidence): Verdict {
  const { work, recentFailures = 0, recentDeliveries = 0, failedPerSecond = 0 } = evidence;
  const others = recentDeliveries - recentFailures - evidence.inFlight;
  if (!hasSeveralJobs(evidence) || others < FAILURES_MIN) return undefined;
  if (recentFailures < Math.max(others, 2 * FAILURES_MIN)) return undefined;
  const { lastFailedAgoMs = Infinity, lastFailure = "" } = work?.total ?? {};
  if (failedPerSecond === 0 && lastFailedAgoMs >= LONG_MS) return undefined;
  const error = lastFailure === "" ? "" : `, the last with: ${lastFailure}`;
  return {
    kind: "failing",
    cause: "most attempts fail",
    facts: `${formatCount(recentFailures)} of ${formatCount(recentDeliveries)} attempts failed in 15 minutes${error}`,
    next: adviseOnFailures(evidence),
  };
}

function hasSeveralJobs(evidence: Evidence): boolean {
  return countMessages(evidence) + (evidence.deadLetters ?? 0) >= FAILING_JOBS_MIN;
}

function adviseOnFailures(evidence: Evidence): string {
  const { queue } = evidence;
  const command =
    countMessages(evidence) === 0 ? `dlq list ${queue}` : `message peek ${queue} --state all`;
  return `read the errors, and fix the handler or what it calls: kqueuey ${command}`;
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
  if (waiting === 0) return undefined;
  const next = `check what the oldest jobs wait for, and restart their workers if they are stuck: kqueuey workers ${queue}`;
  const longestMs = Number(work.longestRunMs ?? Infinity);
  if (runningMs > HUNG_FACTOR * longestMs) {
    const comparison = `earlier jobs took at most ${formatAge(Math.max(1, longestMs))}, so ${work.oldestJob ? `job ${work.oldestJob.messageId}` : "the oldest"} appears hung`;
    return { ...stall, facts: `${facts}; ${comparison}`, next };
  }
  const isUnusual = runningMs > UNUSUAL_FACTOR * Number(work.meanRunMs ?? 0);
  return isUnusual ? { ...stall, next } : undefined;
}

function checkLimit(evidence: Evidence): Verdict {
  const { queue, limitedBy, work } = evidence;
  if (!limitedBy || diagnoseBacklog(evidence) === undefined) return undefined;
  // Until a new leader has seen a job finish, it cannot tell whether the long jobs that fill the limit are hung.
  if (limitedBy !== "rate" && work && work.lastFinishedAgoMs === undefined && hasLongJob(work))
    return undefined;
  return {
    kind: "limited",
    cause: `the queue is held back by ${describeBacklogLimit(evidence)}`,
    facts: describeBacklog(evidence),
    next:
      limitedBy === "group"
        ? `a hold ends by itself; see what a job waits for, and for how long: kqueuey message explain ${queue} ID`
        : `if that is not intended, change the limit: kqueuey queue set ${queue} --help`,
    isExpected: true,
  };
}

function checkCapacity(evidence: Evidence): Verdict {
  const { queue, work, waiting, deletedPerSecond, sentPerSecond } = evidence;
  const isFifo = isFifoQueueName(queue);
  // Nothing runs in the moment between two jobs of one message group.
  const running = Math.max(evidence.running, isFifo && deletedPerSecond > 0 ? 1 : 0);
  if (!isOldBacklog(evidence) || running === 0 || waiting <= running) return undefined;
  const slots = sum(evidence.live, "concurrency");
  const hasFreeHandlers = slots === 0 ? evidence.receivesWaiting > 0 : running < slots;
  if (!isFifo && hasFreeHandlers && evidence.receivesWaiting > 0) return undefined;
  // The rate covers a few seconds, so it says little about jobs that take longer.
  const meanMs = Number(work?.meanRunMs ?? 0);
  const perSecond = meanMs >= 1_000 ? (running * 1_000) / meanMs : deletedPerSecond;
  if (perSecond === 0 || (waiting * 1_000) / perSecond < LONG_MS) return undefined;
  const drainMs = (waiting * 1_000) / Math.max(0, perSecond - sentPerSecond);
  const facts = Number.isFinite(drainMs)
    ? `${describeLoad(evidence)}, which will take about ${formatAge(drainMs)}`
    : `${describeLoad(evidence)}, and jobs arrive at least as fast as they finish`;
  const isBurst = Math.max(drainMs, Number(evidence.oldestMs)) < BURST_MS;
  // Free handlers of a FIFO queue wait for the order of its groups, so more workers would not help.
  if (isFifo && hasFreeHandlers) {
    const cause = "too few message groups, each of which runs one job at a time";
    const next = `spread the jobs over more groups, or make them faster; see their groups: kqueuey message peek ${queue}`;
    // The rate of a new leader still includes the pause of the failover.
    const isSettled = (work?.observedMs ?? 0) >= LONG_MS;
    return isBurst || !isSettled ? undefined : { kind: "too_few_groups", cause, facts, next };
  }
  const remedy = "start more workers, or raise their concurrency";
  const next = isFifo ? `${remedy} if several groups wait` : remedy;
  const diagnosis = { kind: "too_few_workers", cause: "too few workers", facts, next } as const;
  if (!isBurst) return diagnosis;
  const cause = "jobs wait for a free worker";
  return { ...diagnosis, cause, next: `to finish sooner, ${next}`, isExpected: true };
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
