/**
 * The checks of `kqueuey doctor` that concern partitions: saturated leaders, queues that are still in group 0,
 * partitions that have been draining for long, and slots that depend on their message group. All their findings are
 * notes, because none is a fault.
 */
import type { QueueDescription } from "@kqueuey/client";
import { dataGroupsOf, messagesToDrain } from "@kqueuey/contract";
import { sizeOf } from "../cluster/queue-stats.ts";
import { formatShortDuration } from "../render/progress.ts";
import { formatMessages } from "../render/table.ts";
import type { DescribedQueues } from "./described-queues.ts";
import type { Finding } from "./finding.ts";
import { checkSaturation, type SaturationCheckDeps } from "./saturation-check.ts";

const DRAINING_LONG_MS = 3_600_000;
/** The number of queues that each check names. */
const NAMED_MAX = 5;
const WHERE = "queues";

/** Runs the checks. One that cannot be completed reports nothing, because other checks report the cause. */
export async function checkPartitions(
  deps: SaturationCheckDeps,
  { queues }: DescribedQueues,
  nowMs: number,
): Promise<readonly Finding[]> {
  if (dataGroupsOf(deps.status).length === 0) return [];
  return [
    ...(await checkSaturation(deps, queues).catch(() => [])),
    ...queues.flatMap((queue) => checkDraining(queue, nowMs) ?? []).slice(0, NAMED_MAX),
    ...checkGroup0(queues),
  ];
}

/** The queue's last change is no earlier than that of its partitions, so it gives a lower bound on the duration. */
function checkDraining(
  { name: queue, partitions = [], modifiedAtMs }: QueueDescription,
  nowMs: number,
): Finding | undefined {
  const left = messagesToDrain(partitions);
  if (left === 0 || nowMs - modifiedAtMs < DRAINING_LONG_MS) return undefined;
  const what = `earlier partitions of ${queue} have been draining for at least ${formatShortDuration(nowMs - modifiedAtMs)}, and still hold ${formatMessages(left)}`;
  const next = `they are removed once workers have emptied them: kqueuey queue show ${queue}`;
  return { severity: "ok", where: WHERE, what, next };
}

/** Names the queues that have slots and route them by message group. */
export function checkSlots({ queues }: DescribedQueues): readonly Finding[] {
  const affected = queues
    .filter(({ partitions = [], jobs }) => partitions.length > 1 && (jobs?.slots ?? 0) > 0)
    .filter(({ attributes }) => (attributes.groupLimit ?? attributes.groupOverrides) !== undefined)
    .map(({ name }) => name)
    .sort();
  if (affected.length === 0) return [];
  const what = `messages of one slot may not replace each other if their message groups differ, in queues with partitions and group limits: ${formatNames(affected)}`;
  const next = "always send a slot with the same message group, or use one partition";
  return [{ severity: "ok", where: WHERE, what, next }];
}

function formatNames(queues: readonly string[]): string {
  return `${queues.slice(0, NAMED_MAX).join(", ")}${queues.length > NAMED_MAX ? " and others" : ""}`;
}

function checkGroup0(described: readonly QueueDescription[]): readonly Finding[] {
  const queues = described
    .filter(({ raftGroup, partitions }) => raftGroup === undefined && partitions === undefined)
    .sort((one, other) => sizeOf(other) - sizeOf(one))
    .map(({ name }) => name);
  const [first] = queues;
  if (first === undefined) return [];
  const what = `queues in group 0 are stored on every node and share one leader: ${formatNames(queues)}`;
  const next = `to move one to a data group while it is in use: kqueuey queue set ${first} --partitions 1`;
  return [{ severity: "ok", where: WHERE, what, next }];
}
