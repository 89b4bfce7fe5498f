/** Renders the job control settings and state of queues and messages. Features that are not in use are left out. */

import type {
  ChildCounts,
  FailedAttempt,
  JobCounts,
  JobDetails,
  Limit,
  QueueAttributes,
  RetryPolicy,
} from "@kqueuey/client";
import { describeChildCounts, describeFailedChildren } from "@kqueuey/client/shared";
import { formatRateText, JOB_SCALARS, rateWithDefaults } from "@kqueuey/contract";
import { formatShortDuration } from "./progress.ts";
import { scalarPairs } from "./scalar-attributes.ts";
import {
  escapeControls,
  formatCount,
  formatDuration,
  formatTime,
  renderPairs,
  renderTable,
} from "./table.ts";

/** A label and its formatted value. */
export type Pair = readonly [name: string, value: string];

/** Returns the pairs that have a value. */
export function definedPairs(
  pairs: readonly (readonly [name: string, value: string | undefined])[],
): readonly Pair[] {
  return pairs.flatMap(([name, value]) => (value === undefined ? [] : [[name, value] as const]));
}

/** Returns the job control attributes of a queue as labels and values. */
export function jobAttributePairs(attributes: QueueAttributes): readonly Pair[] {
  const { retry, limit, groupLimit, groupOverrides = {} } = attributes;
  const overrides = Object.entries(groupOverrides).sort(([a], [b]) => (a < b ? -1 : 1));
  return definedPairs([
    ["retry policy", retry && describeRetry(retry)],
    ["limit", limit && describeLimit(limit)],
    ["limit per group", groupLimit && describeLimit(groupLimit)],
    ...overrides.map(([group, each]): Pair => [`limit of group ${group}`, describeLimit(each)]),
    ...scalarPairs(JOB_SCALARS, attributes),
  ]);
}

function describeRetry({ initialMs, maxMs, factor, jitterPercent }: RetryPolicy): string {
  return joinDefined([
    `after ${formatDuration(initialMs)}`,
    factor === undefined ? undefined : `factor ${factor}`,
    maxMs === undefined ? undefined : `at most ${formatDuration(maxMs)}`,
    jitterPercent === undefined ? undefined : `${jitterPercent} % jitter`,
  ]);
}

/** Describes a limit: `10/s, burst 20, 5 in flight`. */
export function describeLimit({ rate, inFlight = 0 }: Limit): string {
  const parts = joinDefined([
    rate && formatRateText(rateWithDefaults(rate)),
    rate?.burst === undefined ? undefined : `burst ${formatCount(rate.burst)}`,
    inFlight === 0 ? undefined : `${formatCount(inFlight)} in flight`,
  ]);
  return parts === "" ? "unlimited" : parts;
}

/** Returns the counts of `queue show` that are not 0. `available` is the queue's number of available messages. */
export function jobCountPairs(counts: JobCounts | undefined, available: number): readonly Pair[] {
  if (counts === undefined) return [];
  const { availableHigh: high, availableLow: low } = counts;
  const normal = formatCount(Math.max(0, available - high - low));
  const levels = `${formatCount(high)} high, ${normal} normal, ${formatCount(low)} low`;
  const shown = (count: number): string | undefined => (count > 0 ? formatCount(count) : undefined);
  return definedPairs([
    ["available by priority", high + low === 0 ? undefined : levels],
    ["limited groups", shown(counts.limitedGroups)],
    ["blocked groups", shown(counts.blockedGroups)],
    ["schedules", shown(counts.schedules)],
    ["slots in use", shown(counts.slots)],
    ["kept results", shown(counts.results)],
  ]);
}

/** Summarises the job control state of a message for a table cell. It is empty if there is nothing to report. */
export function summarizeJob(job: JobDetails | undefined): string {
  if (job === undefined) return "";
  // Only the most recent attempts are kept, so the last one may have a higher number than their count.
  const failures = Math.max(job.attempts.length, job.attempts.at(-1)?.number ?? 0);
  const worker = job.attempts.at(-1)?.worker;
  return joinDefined([
    job.priority === "normal" ? undefined : `${job.priority} priority`,
    job.cost === undefined ? undefined : `cost ${formatCount(job.cost)}`,
    job.slot === undefined ? undefined : `slot ${job.slot}`,
    job.expiresInMs === undefined
      ? undefined
      : `expires in ${formatShortDuration(job.expiresInMs)}`,
    failures === 0 ? undefined : `${failures} failed ${failures === 1 ? "attempt" : "attempts"}`,
    worker && `the last on ${worker}`,
    job.progress === undefined ? undefined : `progress: ${job.progress}`,
    job.children && `children: ${describeChildCounts(job.children)}`,
    job.childrenUnchangedMs === undefined
      ? undefined
      : `unchanged for ${formatShortDuration(job.childrenUnchangedMs)}`,
    job.hasParent && "a child",
  ]);
}

/** Renders the job control state of a message and its failed attempts, each after an empty line. */
export function renderJobDetails(job: JobDetails | undefined): string {
  if (job === undefined) return "";
  const pairs = definedPairs([
    ["priority", job.priority === "normal" ? undefined : job.priority],
    ["cost", job.cost === undefined ? undefined : formatCount(job.cost)],
    ["slot", job.slot],
    [
      "expires in",
      job.expiresInMs === undefined ? undefined : formatShortDuration(job.expiresInMs),
    ],
    ["progress", job.progress],
    ...fanInPairs(job),
    ["result", job.keepsResult ? "will be kept" : undefined],
  ]);
  return `${pairs.length === 0 ? "" : `\n${renderPairs(pairs)}`}${renderAttempts(job.attempts)}`;
}

/** Returns the rows that describe a message as a parent or a child. */
export function fanInPairs(job: JobDetails | undefined): readonly Pair[] {
  const { children, childrenUnchangedMs: ms, hasParent, parentId, childIndex } = job ?? {};
  return definedPairs([
    ...childPairs(children),
    ["unchanged for", ms === undefined ? undefined : formatShortDuration(ms)],
    ["parent", hasParent && (parentId ?? "this message is a child")],
    ["parent queue", job?.parentQueue],
    ["child index", childIndex?.toString()],
  ]);
}

/** Returns the rows for the progress of a parent's children. */
export function childPairs(children: ChildCounts | undefined): readonly Pair[] {
  if (children === undefined) return [];
  return definedPairs([
    ["children", describeChildCounts(children)],
    ["failed children", describeFailedChildren(children)],
  ]);
}

function renderAttempts(attempts: readonly FailedAttempt[]): string {
  if (attempts.length === 0) return "";
  const stack = attempts.findLast((attempt) => attempt.stack !== undefined)?.stack;
  const trace =
    stack === undefined ? "" : `\n${stack.split("\n").map(escapeControls).join("\n")}\n`;
  return `\n${renderTable(
    [
      { title: "attempt", align: "right" },
      { title: "failed at" },
      { title: "worker" },
      { title: "error" },
    ],
    attempts.map(({ number, failedAtMs, error, worker = "unknown", isBeforeRedrive }) => [
      isBeforeRedrive ? `${number} (before redrive)` : String(number),
      formatTime(failedAtMs),
      worker,
      error,
    ]),
  )}${trace}`;
}

function joinDefined(parts: readonly (string | undefined)[]): string {
  return parts.filter((part) => part !== undefined).join(", ");
}
