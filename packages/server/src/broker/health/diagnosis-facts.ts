/** The types and phrases that the rules of a queue's diagnosis share. */
import { formatCount, formatNames, formatShortDuration } from "@kqueuey/contract";
import type { PeekedMessage, QueueStats } from "../inspect-api.ts";
import type { HostWork, QueueWork, QueueWorker } from "../worker-api.ts";

/**
 * The statistics of a queue, and what the catalogue and the leaders add to them. `available` leaves out the messages of
 * `pausedBacklog`, which wait for no worker.
 */
export interface DiagnosedStats extends QueueStats {
  /** Set if the queue stores dead letters, and has no live message that would need a worker. */
  readonly isDeadLetterQueue?: boolean;
  /** For how long the queue's newest leader has seen its workers. A node of release 2.0.0 does not report it. */
  readonly ledMs?: number | undefined;
  /** Set if the queue has a `pausedBacklog` and a retention period, which will delete that backlog. */
  readonly pausedRetentionMs?: number | undefined;
}

/** Why a queue's jobs are not running. The texts contain workers' names and errors, which the caller must escape. */
export interface QueueDiagnosis {
  readonly kind:
    | "retention"
    | "full"
    | "paused"
    | "paused_groups"
    | "crashing"
    | "slot_held"
    | "no_worker"
    | "host_failing"
    | "failing"
    | "stalled"
    | "hung"
    | "expiring"
    | "limited"
    | "blocked"
    | "retrying"
    | "stalled_parents"
    | "too_few_groups"
    | "too_few_workers";
  readonly cause: string;
  readonly facts: string;
  readonly next: string;
  /** Set if the wait is normal, as under a rate limit, and requires no action. */
  readonly isExpected?: true;
}

/** Everything that is known about a queue. */
export type Evidence = DiagnosedStats & {
  readonly work: QueueWork | undefined;
  readonly messages: readonly PeekedMessage[] | undefined;
  /** The workers that hold a job or still poll. */
  readonly live: readonly QueueWorker[];
  readonly running: number;
  /** The available jobs, and those that workers have received but not started. */
  readonly waiting: number;
};

/** The result of a rule, which is undefined if the rule does not apply. */
export type Verdict = QueueDiagnosis | undefined;

/** A wait is worth reporting from this length. */
export const LONG_MS = 60_000;
/** The period that the recent counts cover, and for which a deletion is reported. */
export const RECENT_MS = 900_000;
/** While it holds up other jobs, a job appears hung at this multiple of the longest run time. */
export const HUNG_FACTOR = 3;

/** Describes the attempts that have failed since the last success. */
export function describeStreak(streak: HostWork, hosts: readonly HostWork[]): string {
  const { consecutiveFailures, lastFailedAgoMs = 0, lastFailure } = streak;
  const error = lastFailure === "" ? "" : `: ${lastFailure}`;
  if (consecutiveFailures === 1)
    return `the last attempt failed${onHosts(hosts)} ${formatShortDuration(lastFailedAgoMs)} ago${error}`;
  return `${formatCount(consecutiveFailures)} attempts in a row failed${onHosts(hosts)}, the last ${formatShortDuration(lastFailedAgoMs)} ago${error}`;
}

/** Describes the load and the age of the oldest job. */
export function describeBacklog(evidence: Evidence): string {
  return `${describeLoad(evidence)}; the oldest job is ${formatShortDuration(evidence.oldestMs)} old`;
}

/** Counts the running and the waiting jobs. */
export function describeLoad({ running, waiting, live }: Evidence): string {
  const hosts = onHosts(live.filter((worker) => (worker.running ?? 0) > 0));
  return `${running === 0 ? "" : `${formatCount(running)} running${hosts}; `}${formatCount(waiting)} waiting`;
}

/** Returns " on " and the hosts of the items, or nothing if none is known. */
export function onHosts(items: readonly { readonly host?: string | undefined }[]): string {
  const hosts = [...new Set(items.flatMap(({ host }) => host || []))].sort();
  return hosts.length === 0 ? "" : ` on ${formatNames(hosts)}`;
}

/** Adds up an optional field of the items. */
export function sum<Key extends string>(
  items: readonly Partial<Record<NoInfer<Key>, number | undefined>>[],
  key: Key,
): number {
  return items.reduce((total, item) => total + (item[key] ?? 0), 0);
}

/** Counts the queue's messages in all states. */
export function countMessages(stats: DiagnosedStats): number {
  return stats.available + (stats.pausedBacklog?.available ?? 0) + stats.inFlight + stats.delayed;
}

/**
 * Counts the delayed messages that have failed before, at least. Unlike the recent failures, this is replicated state,
 * which survives restarts.
 */
export function countRetries({ failedMessages = 0, inFlight, delayed }: DiagnosedStats): number {
  return Math.max(0, Math.min(delayed, failedMessages - inFlight));
}

/** Counts the dead letters that the queue holds. If its leader cannot count them, the result is an upper bound. */
export function countHeldLetters(stats: DiagnosedStats): number {
  return stats.heldDeadLetters ?? (stats.isDeadLetterQueue ? countMessages(stats) : 0);
}
