/** `kqueuey queue show`: prints one queue's message counts, attributes and tags. */
import type { QueueDescription } from "@kqueuey/client";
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
  const description = await withClient(context, options, (client) =>
    client.describeQueue(name, { signal: context.signal }),
  );
  print(context, options, {
    json: descriptionToJson(description),
    text: renderDescription(description),
  });
}

function renderDescription(description: QueueDescription): string {
  const tags = Object.entries(description.tags).map(([name, value]) => `${name}=${value}`);
  return renderPairs([
    ["queue", description.name],
    ["available", formatCount(description.available)],
    ["in flight", formatCount(description.inFlight)],
    ["delayed", formatCount(description.delayed)],
    ...noisyPairs(description),
    ...pausedPairs(description),
    ...attributePairs(description.attributes),
    ["tags", tags.length === 0 ? "none" : tags.join(", ")],
    ["created", formatTime(description.createdAtMs)],
    ["changed", formatTime(description.modifiedAtMs)],
  ]);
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
