/**
 * Explains why a queue's jobs are not running, in the words that the command line and the console print.
 *
 * The first rule that applies wins, and a cause comes before its symptoms: crashing workers also look absent and fail
 * their jobs, hung handlers also fill a concurrency limit, and every incident leaves too few workers. Only a loss
 * of jobs comes before its cause, which it then includes. The alerts get every rule that applies, so that a cause
 * without an alert never hides a symptom that has one.
 */

import {
  describeBacklogLimit,
  formatCount,
  formatDurationText,
  formatNames,
  formatShortDuration,
  isFifoQueueName,
  isLiveWorker,
  ownerOfManagedQueue,
} from "@kqueuey/contract";
import type { PeekedMessage } from "../inspect-api.ts";
import type { HostWork, QueueWork, QueueWorkers } from "../worker-api.ts";
import { diagnoseBacklog, isOldBacklog } from "./backlog.ts";
import {
  countMessages,
  countRetries,
  type DiagnosedStats,
  describeBacklog,
  describeLoad,
  describeStreak,
  type Evidence,
  HUNG_FACTOR,
  LONG_MS,
  onHosts,
  type QueueDiagnosis,
  sum,
  type Verdict,
} from "./diagnosis-facts.ts";
import {
  checkEndlessRetries,
  checkExpiry,
  checkGroups,
  checkHungJob,
  checkParents,
  isExpiring,
} from "./job-diagnosis.ts";
import { checkLoss, isLosingJobs } from "./loss-diagnosis.ts";

/** Anything shorter is normal, such as the time that workers need to find a new leader. */
const SETTLE_MS = 10_000;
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

/** The rules, causes before their symptoms. */
const RULES: readonly ((evidence: Evidence) => Verdict)[] = [
  checkCrashes,
  (evidence) => checkAbortedHandlers(evidence, sum(evidence.live, "concurrency") / 2),
  checkAbsence,
  checkHosts,
  checkFailures,
  checkEarlierFailures,
  checkStall,
  checkHungJob,
  checkExpiry,
  checkEndlessRetries,
  checkGroups,
  checkFailureRate,
  checkParents,
  checkLimit,
  checkCapacity,
  (evidence) => checkAbortedHandlers(evidence, 1),
];
/** A pause explains everything that the workers do or fail to do. */
const RULES_WHILE_PAUSED: typeof RULES = [checkPause, checkParents];

/** Whether the queue can have a diagnosis at all, so that it is worthwhile to list its workers. */
export function mayNeedDiagnosis(stats: DiagnosedStats): boolean {
  if (ownerOfManagedQueue(stats.queue) !== undefined) return false;
  if (isLosingJobs(stats) || (stats.stalledParents ?? 0) > 0) return true;
  if (stats.isPaused) return stats.available > 0;
  if ((stats.recentFailures ?? 0) > 0 || countRetries(stats) >= FAILURES_MIN) return true;
  if (isExpiring(stats)) return true;
  return isOldBacklog(stats) || (stats.oldestMs >= SETTLE_MS && stats.deletedPerSecond === 0);
}

/** Whether the list of workers can change the diagnosis. It cannot if no worker has recently touched the queue. */
export function needsWorkerList(stats: DiagnosedStats): boolean {
  const { workers, inFlight, recentFailures = 0 } = stats;
  return workers + inFlight + recentFailures + countRetries(stats) > 0 && mayNeedDiagnosis(stats);
}

/** A loss is the most urgent. Failures and busy workers are less often deliberate than absent workers. */
export function urgencyOf(stats: DiagnosedStats): number {
  const { deletedPerSecond, inFlight, workers, recentFailures = 0 } = stats;
  if (isLosingJobs(stats)) return 3;
  if (stats.stalledParents !== undefined) return 2;
  if (deletedPerSecond > 0) return 0;
  return 1 + Math.sign(inFlight + workers + recentFailures + countRetries(stats));
}

/**
 * Returns the results of all rules that apply. The first is the queue's diagnosis. `messages` are the results of
 * `peeksForDiagnosis`. Without them or `list`, it says what the other evidence supports.
 */
export function diagnoseQueue(
  stats: DiagnosedStats,
  list?: QueueWorkers,
  messages?: readonly PeekedMessage[],
): readonly QueueDiagnosis[] {
  const found = mayNeedDiagnosis(stats) ? applyRules(stats, list, messages) : [];
  const paused = describePausedGroups(stats);
  if (paused === undefined) return found;
  // A report judges a queue by its first diagnosis, so a normal wait must not hide a coming loss.
  return found[0]?.isExpected && !paused.isExpected ? [paused, ...found] : [...found, paused];
}

function applyRules(
  stats: DiagnosedStats,
  list: QueueWorkers | undefined,
  messages: readonly PeekedMessage[] | undefined,
): readonly QueueDiagnosis[] {
  const { work, workers = [] } = list ?? {};
  const live = workers.filter(isLiveWorker);
  const running = work?.running ?? stats.inFlight;
  const waiting = stats.available + Math.max(0, stats.inFlight - running);
  const evidence = { work, messages, live, running, waiting, ...stats };
  const found = (stats.isPaused ? RULES_WHILE_PAUSED : RULES).flatMap(
    (rule) => rule(evidence) ?? [],
  );
  // Nothing has to consume the audit queue or a dead-letter queue.
  const needsNoWorker = stats.isAuditQueue || stats.isDeadLetterQueue;
  const causes = needsNoWorker && found[0]?.kind === "no_worker" ? [] : found;
  const loss = checkLoss(evidence, causes[0]);
  const [first, ...others] = loss === undefined ? causes : [loss, ...causes];
  if (first === undefined) return [];
  const expired = stats.recentExpiries
    ? `${formatCount(stats.recentExpiries)} recently expired; `
    : "";
  return [{ ...first, facts: expired + first.facts }, ...others];
}

function checkPause(evidence: Evidence): Verdict {
  const next = `kqueuey queue resume ${evidence.queue}`;
  return { kind: "paused", cause: "the queue is paused", facts: describeLoad(evidence), next };
}

/** A pause is normal, unless a retention period will delete its jobs. No age of the queue warns of that. */
function describePausedGroups(stats: DiagnosedStats): Verdict {
  const { queue, pausedBacklog, pausedRetentionMs } = stats;
  if (pausedBacklog === undefined || ownerOfManagedQueue(queue) !== undefined) return undefined;
  const { available, groupIds, hasMore } = pausedBacklog;
  const names = `${groupIds.join(", ")}${hasMore ? " and others" : ""}`;
  const facts = `${formatCount(available)} waiting${groupIds.length === 0 ? "" : ` in ${names}`}`;
  const waiting = { kind: "paused_groups", cause: "jobs wait in paused message groups" } as const;
  if (pausedRetentionMs === undefined) {
    const next = `if that is not intended, resume them: kqueuey group list ${queue}`;
    return { ...waiting, facts, next, isExpected: true };
  }
  return {
    ...waiting,
    facts: `${facts}; the retention period deletes them at an age of ${formatDurationText(pausedRetentionMs)}`,
    next: `resume the groups, or keep the jobs: kqueuey queue set ${queue} --retention off`,
  };
}

function checkCrashes(evidence: Evidence): Verdict {
  const { work, live } = evidence;
  if (work === undefined) return undefined;
  const { crashes, lastCrashedAgoMs = 0 } = work.total;
  const hasResumed =
    evidence.running > 0 || (work.total.lastFinishedAgoMs ?? Infinity) < lastCrashedAgoMs;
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
    facts: `${formatCount(crashes)} recent crashes${onHosts(hosts)}, the last ${formatShortDuration(lastCrashedAgoMs)} ago; ${describeLoad(evidence)}`,
    next: "check the workers' logs and memory limits for the reason why they exit",
  };
}

function checkAbortedHandlers(evidence: Evidence, handlersMin: number): Verdict {
  const holders = evidence.live.filter(({ aborted }) => aborted > 0);
  const aborted = sum(holders, "aborted");
  if (aborted === 0 || aborted < handlersMin || evidence.waiting === 0) return undefined;
  const handlers = `${formatCount(aborted)} of ${formatCount(sum(evidence.live, "concurrency"))} handlers`;
  return {
    // Programs read this name in the JSON output of the commands.
    kind: "slot_held",
    cause: "a cancelled handler keeps running",
    facts: `${handlers} still run after a cancellation, timeout or lost lease; ${formatCount(evidence.waiting)} waiting`,
    next: `restart ${formatNames(holders.map(({ name }) => name))}, and make the handler stop when its signal is aborted`,
  };
}

function checkAbsence(evidence: Evidence): Verdict {
  const { queue, work, workers, ledMs = Infinity } = evidence;
  // A worker is counted for up to a minute after its last call, which covers a restart.
  if (diagnoseBacklog(evidence) !== "unconsumed" || workers > 0) return undefined;
  // A new leader must first give the workers time to return.
  if (ledMs < SETTLE_MS) return undefined;
  // A worker that hangs, or that waits for its application, makes no calls and so looks like an absent worker.
  const next = `start a worker for ${queue}, or read the log of a running one: it may be stuck, its application may be down, or its queue name, address or key may be wrong`;
  const hosts = work?.hosts.filter((host) => host.consecutiveFailures > 0) ?? [];
  const failures = work?.total.consecutiveFailures ? `; ${describeStreak(work.total, hosts)}` : "";
  return {
    kind: "no_worker",
    cause: "no worker is receiving",
    facts: describeBacklog(evidence) + failures,
    next,
  };
}

function checkHosts(evidence: Evidence): Verdict {
  const { queue, work, live } = evidence;
  if (work === undefined) return undefined;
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
  const { work, recentFailures = 0, failedPerSecond } = evidence;
  if (!hasSeveralJobs(evidence)) return undefined;
  const next = adviseOnFailures(evidence);
  if (work === undefined) {
    if (recentFailures < FAILURES_MIN || failedPerSecond === 0 || evidence.deletedPerSecond > 0)
      return undefined;
    const facts = `${formatCount(recentFailures)} attempts failed in 15 minutes; nothing finished in the last few seconds`;
    return { kind: "failing", cause: "jobs are failing", facts, next };
  }
  // Jobs that arrive rarely never reach the recent failures that `isFailing` requires.
  const areRareJobsFailing = work.total.failingJobs >= FAILURES_MIN && recentFailures > 0;
  if (!isFailing(work.total, evidence) && !areRareJobsFailing) return undefined;
  if ((work.total.lastFinishedAgoMs ?? Infinity) < SETTLE_MS) return undefined;
  // Retries may be far apart, so the incident lasts until jobs run for a while without failing.
  if ((work.total.lastFailedAgoMs ?? 0) >= LONG_MS && hasLongJob(work)) return undefined;
  const hosts = work.hosts.filter((host) => host.consecutiveFailures > 0);
  const facts = describeStreak(work.total, hosts);
  return { kind: "failing", cause: "every job fails", facts, next };
}

/** A new leader has not seen the failures before its election, but the jobs that wait for their retry prove them. */
function checkEarlierFailures(evidence: Evidence): Verdict {
  const { total } = evidence.work ?? {};
  const retries = countRetries(evidence);
  if (total === undefined || total.lastFinishedAgoMs !== undefined) return undefined;
  if (retries - total.consecutiveFailures < FAILURES_MIN || evidence.running > 0) return undefined;
  if (2 * retries < countMessages(evidence)) return undefined;
  return {
    kind: "failing",
    cause: "most jobs have failed",
    facts: `${formatCount(retries)} of ${formatCount(countMessages(evidence))} jobs wait for a retry, and none has finished since the last failover`,
    next: adviseOnFailures(evidence),
  };
}

/** Finds the failures that successes interrupt, such as those of one customer's jobs, which never form a streak. */
function checkFailureRate(evidence: Evidence): Verdict {
  const { work, recentFailures = 0, recentDeliveries = 0, failedPerSecond } = evidence;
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
  return countMessages(evidence) + evidence.deadLetters >= FAILING_JOBS_MIN;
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
  const runningMs = work.oldestJob?.runningMs ?? evidence.oldestMs;
  const quietMs = Math.min(work.total.lastFinishedAgoMs ?? work.observedMs, runningMs);
  if (quietMs < LONG_MS) return undefined;
  const facts = `nothing finished for ${formatShortDuration(quietMs)}; ${describeLoad(evidence)}`;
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
  const longestMs = work.longestRunMs ?? Infinity;
  if (runningMs > HUNG_FACTOR * longestMs) {
    const comparison = `earlier jobs took at most ${formatShortDuration(Math.max(1, longestMs))}, so ${work.oldestJob ? `job ${work.oldestJob.messageId}` : "the oldest"} appears hung`;
    return { ...stall, facts: `${facts}; ${comparison}`, next };
  }
  const isUnusual = runningMs > UNUSUAL_FACTOR * (work.meanRunMs ?? 0);
  return isUnusual ? { ...stall, next } : undefined;
}

function checkLimit(evidence: Evidence): Verdict {
  const { queue, limitedBy, work } = evidence;
  // Without a worker, the jobs would wait even if there were no limit.
  if (diagnoseBacklog(evidence) !== "limited") return undefined;
  // Until a new leader has seen a job finish, it cannot tell whether the long jobs that fill the limit are hung.
  if (
    limitedBy !== "rate" &&
    work &&
    work.total.lastFinishedAgoMs === undefined &&
    hasLongJob(work)
  )
    return undefined;
  return {
    kind: "limited",
    cause: `the queue is held back by ${describeBacklogLimit(evidence)}`,
    facts: describeBacklog(evidence),
    next:
      limitedBy === "group"
        ? `a hold ends by itself; see which groups wait, and for how long: kqueuey group list ${queue}`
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
  const concurrency = sum(evidence.live, "concurrency");
  const hasFreeHandlers = concurrency === 0 ? evidence.receivesWaiting > 0 : running < concurrency;
  if (!isFifo && hasFreeHandlers && evidence.receivesWaiting > 0) return undefined;
  // The rate covers a few seconds, so it says little about jobs that take longer.
  const meanMs = work?.meanRunMs ?? 0;
  const perSecond = meanMs >= 1_000 ? (running * 1_000) / meanMs : deletedPerSecond;
  if (perSecond === 0 || (waiting * 1_000) / perSecond < LONG_MS) return undefined;
  const drainMs = (waiting * 1_000) / Math.max(0, perSecond - sentPerSecond);
  const facts = Number.isFinite(drainMs)
    ? `${describeLoad(evidence)}, which will take about ${formatShortDuration(drainMs)}`
    : `${describeLoad(evidence)}, and jobs arrive at least as fast as they finish`;
  const isBurst = Math.max(drainMs, evidence.oldestMs) < BURST_MS;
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

function hasLongJob({ oldestJob }: QueueWork): boolean {
  return (oldestJob?.runningMs ?? 0) >= LONG_MS;
}

/** Unless several jobs are due, no success may have had a chance to end a streak, so it must be longer, and recent. */
function isFailing({ consecutiveFailures, failingJobs }: HostWork, evidence: Evidence): boolean {
  if (failingJobs < FAILING_JOBS_MIN) return false;
  if (evidence.waiting >= FAILING_JOBS_MIN) return consecutiveFailures >= FAILURES_MIN;
  return Math.min(consecutiveFailures, evidence.recentFailures ?? 0) >= 2 * FAILURES_MIN;
}
