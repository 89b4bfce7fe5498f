/** `kqueuey dlq redrive`: moves dead letters back to their source queues. */
import type { KQueueyClient } from "@kqueuey/client";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { addClusterOptions, withClient } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { addMoveOptions, type RedriveOptions, redrive } from "../queue/redrive.ts";
import { listAllQueueStats } from "./list.ts";

/** Registers `kqueuey dlq redrive`. */
export function addDlqRedrive(parent: Command, context: CliContext): void {
  const command = parent
    .command("redrive")
    .summary("move dead letters back to their source queue")
    .description(
      "Moves a queue's dead letters back to their source queue in the background and shows the " +
        "progress. Fix the cause of the failures first, because the messages are redelivered.",
    )
    .argument("<queue>", "the source queue or its dead-letter queue");
  addClusterOptions(addMoveOptions(command), [
    "kqueuey dlq redrive orders",
    "kqueuey dlq redrive orders --rate 10 --follow",
  ]).action(async (queue: string, options: RedriveOptions) => {
    const deadLetters = await withClient(context, options, (client) =>
      isSource(client, queue, { ...options, signal: context.signal }),
    );
    await redrive(context, queue, { ...options, deadLetters });
  });
}

/** Returns true if the queue has a dead-letter queue, and false if its own messages are to be moved. */
async function isSource(
  client: KQueueyClient,
  queue: string,
  { to, signal }: Pick<RedriveOptions, "to"> & { readonly signal: AbortSignal },
): Promise<boolean> {
  const { attributes } = await client.describeQueue(queue, { signal });
  if (attributes.deadLetter !== undefined) return true;
  // Without --to, only dead-lettered messages move, so any queue is safe. With --to, every message moves, so the queue
  // must really be a dead-letter queue.
  if (to === undefined) return false;
  const all = await listAllQueueStats(client, signal);
  if (all.some(({ deadLetterQueue }) => deadLetterQueue === queue)) return false;
  throw new UsageError(
    `queue ${queue} neither has nor is a dead-letter queue; to move all its messages, run ` +
      `\`kqueuey queue redrive ${queue} --to ${to}\``,
  );
}
