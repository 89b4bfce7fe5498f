/** `kqueuey queue show`: prints one queue's message counts, attributes and tags. */
import type {
  ClusterClient,
  ClusterStatus,
  QueueDescription,
  QueueStats,
  Subscription,
} from "@kqueuey/client";
import {
  describeDraining,
  describeGroup,
  formatNames,
  listOf,
  showsGroups,
} from "@kqueuey/contract";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import {
  countDeadLetters,
  ignoreUnlessCancelled,
  readOwnerRows,
} from "../../cluster/queue-stats.ts";
import { subscriptionsOf } from "../../cluster/topic-lists.ts";
import type { CliContext } from "../../environment.ts";
import {
  type DeadLetterCounts,
  deadLetterCountsToJson,
  formatDeadLetterCounts,
} from "../../render/dead-letters.ts";
import { jobCountPairs, type Pair } from "../../render/jobs.ts";
import { partitionsToJson, renderPartitions } from "../../render/partitions.ts";
import { formatShortDuration } from "../../render/progress.ts";
import { formatCount, formatTime, renderPairs, renderTable } from "../../render/table.ts";
import { describeSubscription, subscriptionToJson } from "../../render/topics.ts";
import {
  type Activity,
  readActivity,
  renderHealth,
  renderWorkers,
  withReach,
  workerPairs,
} from "./activity.ts";
import { attributePairs, descriptionToJson } from "./attributes.ts";

type Expiries = Pick<QueueStats, "expired" | "lastExpiredAtMs" | "recentExpiries">;

/** Registers `kqueuey queue show`. */
export function addQueueShow(parent: Command, context: CliContext): void {
  const command = parent
    .command("show")
    .summary("show a queue's attributes and depth")
    .description(
      "Shows a queue's message counts, workers, attributes, tags and partitions. If its jobs are not running, it first says why.",
    )
    .argument("<queue>", "queue name");
  addClusterOptions(command, [
    "kqueuey queue show orders",
    "kqueuey queue show orders --json",
  ]).action((name: string, options: ClusterOptions) => showQueue(context, name, options));
}

async function showQueue(
  context: CliContext,
  name: string,
  options: ClusterOptions,
): Promise<void> {
  const { signal } = context;
  const { description, stats, activity, subscriptions, paused, status } = await withClient(
    context,
    options,
    async (client) => {
      const description = await client.describeQueue(name, { signal });
      const stats = (await readOwnerRows(client, [name], signal)).get(name);
      const activity = await readActivity(client, description, stats, signal);
      const subscriptions =
        description.topics &&
        (await subscriptionsOf(client, { queue: name, signal }).catch(ignoreUnlessCancelled));
      const paused = await readPausedGroups(client, description, signal);
      if ((description.raftGroup ?? description.partitions) === undefined)
        return { description, stats, activity, subscriptions, paused };
      return {
        description,
        stats,
        activity,
        subscriptions,
        paused,
        status: await client.clusterStatus({ signal }).catch(ignoreUnlessCancelled),
      };
    },
  );
  const group = status?.groups?.find(({ id }) => id === description.raftGroup);
  const placement = group && { leader: group.leader ?? null, replicas: group.replicas };
  const { expired, lastExpiredAtMs, recentExpiries }: Expiries = stats ?? {};
  const deadLetterQueue = description.attributes.deadLetter?.queue;
  const deadLetters =
    stats?.deadLetterCounts ?? countDeadLetters({ name, deadLetterQueue }, () => undefined);
  const expiries = {
    ...(expired !== undefined && lastExpiredAtMs !== undefined && { expired, lastExpiredAtMs }),
    ...(recentExpiries !== undefined && { recentExpiries }),
  };
  const { partitions } = description;
  const placed = partitions && { partitions: partitionsToJson(partitions, status) };
  const table = partitions === undefined ? "" : `\n${renderPartitions(partitions, status)}`;
  print(context, options, {
    json: {
      ...descriptionToJson(description),
      deadLetters: deadLetterCountsToJson(deadLetters),
      ...expiries,
      ...activity,
      pausedGroupIds: paused,
      ...placement,
      ...placed,
      subscriptions: subscriptions?.map(subscriptionToJson),
    },
    text:
      renderHealth(name, activity) +
      renderDescription(description, deadLetters, { ...expiries, ...activity, paused }, status) +
      renderWorkers(activity) +
      table +
      renderSubscriptions(subscriptions),
  });
}

/** Returns undefined if no group is paused, or if the groups cannot be listed, which needs the right `inspect`. */
async function readPausedGroups(
  client: ClusterClient,
  { name, pausedGroups }: QueueDescription,
  signal: AbortSignal,
): Promise<readonly string[] | undefined> {
  if (pausedGroups === undefined) return undefined;
  const list = await client.listGroups(name, { signal }).catch(ignoreUnlessCancelled);
  return list?.groups.filter(({ isPaused }) => isPaused).map(({ groupId }) => groupId);
}

function renderDescription(
  description: QueueDescription,
  deadLetters: DeadLetterCounts,
  observed: Expiries & Activity & { readonly paused: readonly string[] | undefined },
  status: ClusterStatus | undefined,
): string {
  const tags = Object.entries(description.tags).map(([name, value]) => `${name}=${value}`);
  return renderPairs([
    ["queue", description.name],
    ["available", formatCount(description.available)],
    ["in flight", formatCount(description.inFlight)],
    ["delayed", formatCount(description.delayed)],
    ...(deadLetters.size === 0
      ? []
      : [["dead letters", formatDeadLetterCounts(deadLetters)] as const]),
    ...transitPairs(description),
    ...topicPairs(description),
    ...jobCountPairs(description.jobs, description.available),
    ...expiredPairs(observed),
    ...workerPairs(observed),
    ...noisyPairs(description),
    ...pausedPairs(description),
    ...pausedGroupPairs(description, observed.paused),
    ...groupPairs(description, status),
    ...partitionPairs(description),
    ...withReach(settingPairs(description), observed),
    ["tags", tags.length === 0 ? "none" : tags.join(", ")],
    ["created", formatTime(description.createdAtMs)],
    ["changed", formatTime(description.modifiedAtMs)],
  ]);
}

/** Shows every dead-letter policy as a number of attempts, and names only a queue that the user has chosen. */
function settingPairs({
  attributes: { attempts, ...attributes },
}: QueueDescription): readonly Pair[] {
  const { deadLetter } = attributes;
  return attributePairs(attributes).flatMap(([label, value]): readonly Pair[] => {
    if (label !== "dead-letter queue") return [[label, value]];
    if (deadLetter === undefined) return [["attempts", "unlimited"]];
    const limit: Pair = ["attempts", formatCount(deadLetter.maximumReceives)];
    return attempts === undefined ? [limit, [label, deadLetter.queue]] : [limit];
  });
}

function transitPairs({ inTransit }: QueueDescription): readonly Pair[] {
  if (inTransit === undefined) return [];
  const age = formatShortDuration(inTransit.oldestAgeMs);
  return [["in transit", `${formatCount(inTransit.count)} to other queues, the oldest for ${age}`]];
}

function topicPairs({ topics }: QueueDescription): readonly Pair[] {
  if (topics === undefined) return [];
  const { count, oldestAgeMs } = topics.waiting;
  const age = count === 0 ? "" : `, the oldest for ${formatShortDuration(oldestAgeMs)}`;
  return [
    ["subscriptions", formatCount(topics.subscriptions)],
    ["waiting in topics", formatCount(count) + age],
  ];
}

function renderSubscriptions(subscriptions: readonly Subscription[] = []): string {
  if (subscriptions.length === 0) return "";
  const rows = subscriptions.map((each) => [each.topic, describeSubscription(each)]);
  return `\n${renderTable([{ title: "topic" }, { title: "subscription" }], rows)}`;
}

function expiredPairs({ expired, lastExpiredAtMs, recentExpiries }: Expiries): readonly Pair[] {
  const recent: Pair[] = recentExpiries
    ? [["expired by ttl", `${formatCount(recentExpiries)} in the last 15 minutes`]]
    : [];
  if (expired === undefined || lastExpiredAtMs === undefined) return recent;
  return [
    ...recent,
    ["expired", `${formatCount(expired)} since the node loaded its state`],
    ["last expired", formatTime(lastExpiredAtMs)],
  ];
}

function groupPairs(
  { raftGroup }: QueueDescription,
  status: ClusterStatus | undefined,
): readonly Pair[] {
  const group = status?.groups?.find(({ id }) => id === raftGroup);
  if (status === undefined || group === undefined || !showsGroups(status)) return [];
  return [
    ["raft group", `${group.id} (${describeGroup(group)})`],
    ["leader", group.leader === undefined ? "none" : `node ${group.leader}`],
    ["replicas", listOf("node", group.replicas)],
  ];
}

function partitionPairs({ attributes, partitions }: QueueDescription): readonly Pair[] {
  if (partitions === undefined) return [];
  const draining = describeDraining(partitions);
  const progress = draining === undefined ? "" : ` (${draining})`;
  return [["partitions", `${attributes.partitions}${progress}`]];
}

function pausedPairs({ pausedAtMs }: QueueDescription): readonly Pair[] {
  return pausedAtMs === undefined ? [] : [["paused since", formatTime(pausedAtMs)]];
}

function pausedGroupPairs(
  { pausedGroups }: QueueDescription,
  ids: readonly string[] = [],
): readonly Pair[] {
  if (pausedGroups === undefined) return [];
  const names = ids.length === 0 ? "" : ` (${formatNames(ids)})`;
  return [["paused groups", formatCount(pausedGroups) + names]];
}

function noisyPairs(description: QueueDescription): readonly Pair[] {
  if (description.noisyGroups === 0) return [];
  return [
    ["noisy groups", formatCount(description.noisyGroups)],
    ["available in quiet groups", formatCount(description.availableQuiet)],
  ];
}
