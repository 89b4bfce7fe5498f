/** `kqueuey message explain`: explains why a message is not being delivered. */
import type { Explanation } from "@kqueuey/client";
import type { Command } from "commander";
import { addClusterOptions, type ClusterOptions, print, withClient } from "../cluster-command.ts";
import type { CliContext } from "../context.ts";

export function addMessageExplain(parent: Command, context: CliContext): void {
  const command = parent
    .command("explain")
    .summary("say why a message isn't delivered now")
    .description(
      "Says in one sentence why a message isn't delivered now, and what to do about it if anything can be done. Nothing " +
        "is taken.",
    )
    .argument("<queue>", "the queue that it was sent to")
    .argument("<id>", "the message's id, as send, poll and peek print it");
  addClusterOptions(command, [
    "kqueuey message explain orders 0b5d50be-f5df-84f0-97aa-bb784e8820a1",
    "kqueuey message explain orders 0b5d50be-f5df-84f0-97aa-bb784e8820a1 --json | jq -r .reason",
  ]).action(async (queue: string, id: string, options: ClusterOptions) => {
    const why = await withClient(context, options, (client) =>
      client.explainMessage(queue, id, { signal: context.signal }),
    );
    const next = nextStep(queue, why);
    const text = `${why.text}\n${next === undefined ? "" : `next: ${next}\n`}`;
    print(context, options, { json: { messageId: id, ...why, next }, text });
  });
}

/** Returns the command that the user can run next, if any. */
function nextStep(queue: string, why: Explanation): string | undefined {
  switch (why.reason) {
    case "paused":
      return `kqueuey queue resume ${queue}`;
    case "dead_letter":
      return `kqueuey dlq redrive ${queue}`;
    case "blocked":
      return `kqueuey message explain ${queue} ${why.blockedBy ?? ""}`;
    default:
      return undefined;
  }
}
