/** `kqueuey queue show`: prints one queue's message counts, attributes and tags. */
import type { QueueDescription, QueueStats } from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { formatCount, formatTime, renderPairs } from "../../render/table.ts";
import { attributePairs, descriptionToJson } from "./attributes.ts";

type Expiries = Pick<QueueStats, "expired" | "lastExpiredAtMs">;

/** Registers `kqueuey queue show`. */
export function addQueueShow(parent: Command, context: CliContext): void {
  const command = parent
    .command("show")
    .summary("show a queue's attributes and depth")
    .description("Shows a queue's message counts, attributes and tags.")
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
  const { description, stats } = await withClient(context, options, async (client) => ({
    description: await client.describeQueue(name, { signal }),
    stats: await client.listQueueStats({ queues: [name], signal }).catch(ignoreUnlessCancelled),
  }));
  const { expired, lastExpiredAtMs }: Expiries = stats?.queues[0] ?? {};
  const expiries =
    expired === undefined || lastExpiredAtMs === undefined ? {} : { expired, lastExpiredAtMs };
  print(context, options, {
    json: { ...descriptionToJson(description), ...expiries },
    text: renderDescription(description, expiries),
  });
}

/** The description is still shown if the statistics are unavailable, for example from a node of an earlier version. */
function ignoreUnlessCancelled(error: unknown): undefined {
  if (KQueueyError.is(error) && error.code !== "CANCELLED") return undefined;
  throw error;
}

function renderDescription(description: QueueDescription, expiries: Expiries): string {
  const tags = Object.entries(description.tags).map(([name, value]) => `${name}=${value}`);
  return renderPairs([
    ["queue", description.name],
    ["available", formatCount(description.available)],
    ["in flight", formatCount(description.inFlight)],
    ["delayed", formatCount(description.delayed)],
    ...expiredPairs(expiries),
    ...noisyPairs(description),
    ...pausedPairs(description),
    ...attributePairs(description.attributes),
    ["tags", tags.length === 0 ? "none" : tags.join(", ")],
    ["created", formatTime(description.createdAtMs)],
    ["changed", formatTime(description.modifiedAtMs)],
  ]);
}

function expiredPairs({
  expired,
  lastExpiredAtMs,
}: Expiries): readonly (readonly [string, string])[] {
  if (expired === undefined || lastExpiredAtMs === undefined) return [];
  return [
    ["expired", `${formatCount(expired)} since the node loaded its state`],
    ["last expired", formatTime(lastExpiredAtMs)],
  ];
}

function pausedPairs({ pausedAtMs }: QueueDescription): readonly (readonly [string, string])[] {
  return pausedAtMs === undefined ? [] : [["paused since", formatTime(pausedAtMs)]];
}

function noisyPairs(description: QueueDescription): readonly (readonly [string, string])[] {
  if (description.noisyGroups === 0) return [];
  return [
    ["noisy groups", formatCount(description.noisyGroups)],
    ["available in quiet groups", formatCount(description.availableQuiet)],
  ];
}
