/** Finds the effects of `kqueuey apply` on an existing queue or topic that its list of changes does not show. */
import type { QueueDescription } from "@kqueuey/client";
import {
  type ClusterReader,
  describeHistoryChange,
  describeRetentionChange,
} from "@kqueuey/client/shared";
import { isShorterRetention } from "@kqueuey/contract";
import type { DeclaredQueue, DeclaredTopic } from "@kqueuey/server";
import { sizeOf } from "../../cluster/queue-stats.ts";
import { formatCount, formatDuration, formatMessages } from "../../render/table.ts";

/** Something that the user should know before the changes are made. */
export interface Warning {
  readonly text: string;
  /** Whether the change can delete messages or their records, so that an interactive user is asked first. */
  readonly isDestructive?: true;
  /** Whether it is about something that the file lacks, and that `--prune` deletes. */
  readonly isLeftover?: true;
}

/** The number of schedules, groups or queues that a warning names. */
const NAMES_MAX = 5;

/** Returns the warnings for one queue. `scheduleNames` is empty if its schedules were not listed. */
export function warningsOf(
  queue: DeclaredQueue,
  description: QueueDescription,
  scheduleNames: readonly string[],
): readonly Warning[] {
  return [
    ...undeclaredSchedules(queue, description, scheduleNames),
    ...liftedGroupLimits(queue, description),
  ];
}

/** Returns the warnings about the data that a shorter retention or history deletes. */
export async function lossWarningsOf(
  reader: ClusterReader,
  queue: DeclaredQueue,
  description: QueueDescription,
): Promise<readonly Warning[]> {
  const { historyMs } = queue.attributes.jobs;
  const texts = await Promise.all([
    describeShorterRetention(reader, queue, description),
    historyMs === description.attributes.historyMs
      ? undefined
      : describeHistoryChange(reader, queue.name, historyMs),
  ]);
  return texts.flatMap((text) => (text === undefined ? [] : [{ text, isDestructive: true }]));
}

/** Warns of a shorter retention even if it deletes no message at once, because the command does not name the change. */
async function describeShorterRetention(
  reader: ClusterReader,
  { name, attributes: { retentionMs = 0 } }: DeclaredQueue,
  description: QueueDescription,
): Promise<string | undefined> {
  const size = sizeOf(description);
  if (size === 0 || !isShorterRetention(retentionMs, description.attributes.retentionMs))
    return undefined;
  return (
    (await describeRetentionChange(reader, name, retentionMs)) ??
    `queue ${name} has ${formatMessages(size)}, and its shorter retention deletes those that wait for more than ${formatDuration(retentionMs)}`
  );
}

/** Returns the warnings for one topic, given the queues that are subscribed to it. */
export function undeclaredSubscriptions(
  { name, subscriptions }: DeclaredTopic,
  subscribed: readonly string[],
): readonly Warning[] {
  const declared = new Set(subscriptions.map(({ queue }) => queue));
  const others = subscribed.filter((queue) => !declared.has(queue));
  if (others.length === 0) return [];
  const text = `topic ${name} keeps the subscriptions that are not in the file (${listed(others)}); to end one, run kqueuey topic unsubscribe ${name} QUEUE`;
  return [{ text, isLeftover: true }];
}

function* undeclaredSchedules(
  { name, schedules }: DeclaredQueue,
  { jobs }: QueueDescription,
  stored: readonly string[],
): Iterable<Warning> {
  const declared = new Set(schedules.map((schedule) => schedule.name));
  const others = stored.filter((each) => !declared.has(each));
  const count = stored.length === 0 ? (jobs?.schedules ?? 0) : others.length;
  if (count === 0) return;
  const which = others.length === 0 ? `see kqueuey schedule list ${name}` : listed(others);
  const subject = count === 1 ? "1 schedule that is" : `${formatCount(count)} schedules that are`;
  yield {
    text: `queue ${name} keeps ${subject} not in the file (${which}); to stop one, run kqueuey schedule delete ${name} NAME`,
    isLeftover: true,
  };
}

/** An override inherits only from a group limit in the same file. */
function* liftedGroupLimits(
  { name, attributes: { jobs } }: DeclaredQueue,
  { attributes: { groupLimit } }: QueueDescription,
): Iterable<Warning> {
  if (jobs.groupLimit !== undefined) return;
  const overrides = Object.entries(jobs.groupOverrides?.groups ?? {});
  for (const part of ["inFlight", "rate"] as const) {
    const groups = overrides
      .filter(
        ([, limit]) => limit[part] === undefined && (limit.rate ?? limit.inFlight) !== undefined,
      )
      .map(([group]) => group);
    if (groupLimit?.[part] === undefined || groups.length === 0) continue;
    yield {
      text: `the overrides of queue ${name} lift the ${part} of its group limit for ${listed(groups)}; to keep it, add groupLimit to the file`,
    };
  }
}

function listed(names: readonly string[]): string {
  const more = names.length - NAMES_MAX;
  return `${names.slice(0, NAMES_MAX).join(", ")}${more > 0 ? ` and ${formatCount(more)} more` : ""}`;
}
