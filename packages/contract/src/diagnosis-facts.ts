/** The types and phrases that the rules of a queue's diagnosis share. */
import { formatCount, formatNames, formatShortDuration } from "./quantities.ts";
import type {
  DiagnosedMessage,
  DiagnosedStats,
  DiagnosedWorkers,
  ObservedHost,
  ObservedWork,
} from "./queue-evidence.ts";

/** Why a queue's jobs are not running. The texts contain workers' names and errors, which the caller must escape. */
export interface QueueDiagnosis {
  readonly kind:
    | "retention"
    | "full"
    | "paused"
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
  readonly queue: string;
  readonly work: ObservedWork | undefined;
  readonly messages: readonly DiagnosedMessage[] | undefined;
  /** The workers that hold a job or still poll. */
  readonly live: DiagnosedWorkers["workers"];
  readonly running: number;
  /** The available jobs, and those that workers have received but not started. */
  readonly waiting: number;
};

/** The result of a rule, which is undefined if the rule does not apply. */
export type Verdict = QueueDiagnosis | undefined;

/** A wait is worth reporting from this length. */
export const LONG_MS = 60_000;
/** While it holds up other jobs, a job appears hung at this multiple of the longest run time. */
export const HUNG_FACTOR = 3;

/** Describes the attempts that have failed since the last success. */
export function describeStreak(streak: ObservedHost, hosts: ObservedWork["hosts"]): string {
  const { consecutiveFailures, lastFailedAgoMs = 0, lastFailure } = streak;
  const error = lastFailure === "" ? "" : `: ${lastFailure}`;
  if (consecutiveFailures === 1)
    return `the last attempt failed${onHosts(hosts)} ${formatAge(lastFailedAgoMs)} ago${error}`;
  return `${formatCount(consecutiveFailures)} attempts in a row failed${onHosts(hosts)}, the last ${formatAge(lastFailedAgoMs)} ago${error}`;
}

/** Describes the load and the age of the oldest job. */
export function describeBacklog(evidence: Evidence): string {
  return `${describeLoad(evidence)}; the oldest job is ${formatAge(evidence.oldestMs)} old`;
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

/** Formats a duration of either API. */
export function formatAge(ms: number | bigint): string {
  return formatShortDuration(Number(ms));
}

/** Adds up an optional field of the items. */
export function sum<Key extends string>(
  items: readonly Partial<Record<NoInfer<Key>, number | undefined>>[],
  key: Key,
): number {
  return items.reduce((total, item) => total + (item[key] ?? 0), 0);
}

/** Counts the queue's messages in all states. */
export function countMessages({ available, inFlight, delayed }: DiagnosedStats): number {
  return available + inFlight + delayed;
}

/** Returns the name of the queue. */
export function nameOf(stats: DiagnosedStats): string {
  return "queue" in stats ? stats.queue : stats.name;
}
