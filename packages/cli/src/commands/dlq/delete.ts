/**
 * `kqueuey dlq delete` and `kqueuey dlq purge`: delete some or all dead letters of a queue. Neither deletes a live job,
 * or another queue's dead letters in a shared dead-letter queue.
 */
import type { ClusterClient } from "@kqueuey/client";
import type { DeadLetterLocation } from "@kqueuey/client/shared";
import { ownerOfManagedQueue } from "@kqueuey/contract";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { sizeOf } from "../../cluster/queue-stats.ts";
import type { CliContext } from "../../environment.ts";
import { EXIT_CODE } from "../../errors/exit-code.ts";
import { formatDeadLetters } from "../../render/dead-letters.ts";
import { formatMessages } from "../../render/table.ts";
import { addYesOption, type ConfirmOptions, confirmOnCluster } from "../queue/confirm.ts";
import {
  describeAmount,
  describeEarlierLetters,
  EXAMPLE_ID,
  expandDeadLetterIds,
  findDeadLetter,
  QUEUE_HELP,
  requireLocation,
} from "./location.ts";
import { changeEach } from "./outcomes.ts";

/** Registers `kqueuey dlq delete`. */
export function addDlqDelete(parent: Command, context: CliContext): void {
  const command = parent
    .command("delete")
    .summary("delete dead letters by id")
    .description(
      `Deletes the given dead letters. Exits with ${EXIT_CODE.refused} unless all of them were deleted.`,
    )
    .argument("<queue>", QUEUE_HELP)
    .argument("<ids...>", "the message ids, as printed by `kqueuey dlq list`");
  addClusterOptions(command, [`kqueuey dlq delete orders ${EXAMPLE_ID}`]).action(
    (queue: string, given: readonly string[], options: ClusterOptions) =>
      withClient(context, options, async (client) => {
        const { signal } = context;
        const location = await locateDeletable(client, queue, signal);
        const ids = await expandDeadLetterIds(client, location, given, signal);
        await changeEach(context, options, { queue, ids }, async (id) => {
          const found = await findDeadLetter(client, location, { id, bodyBytes: 0, signal });
          if (found === undefined) return "not_dead_letter";
          // Cancelling it in its source would remove a live job if the message has just been redriven.
          const outcome = await client.queue(location.store).cancel(id, { signal });
          return outcome === "cancelled" ? "deleted" : outcome;
        });
      }),
  );
}

/** Registers `kqueuey dlq purge`. */
export function addDlqPurge(parent: Command, context: CliContext): void {
  const command = parent
    .command("purge")
    .summary("delete all dead letters of a queue")
    .description(
      "Deletes all dead letters of a queue. Its other messages stay, and so do the other messages " +
        "of a shared dead-letter queue.",
    )
    .argument("<queue>", QUEUE_HELP);
  addClusterOptions(addYesOption(command), [
    "kqueuey dlq purge orders",
    "kqueuey dlq purge orders --yes",
  ]).action((queue: string, options: ConfirmOptions) =>
    withClient(context, options, (client) => purge(context, client, queue, options)),
  );
}

async function purge(
  context: CliContext,
  client: ClusterClient,
  queue: string,
  options: ConfirmOptions,
): Promise<void> {
  const { signal } = context;
  const location = await locateDeletable(client, queue, signal);
  const { store, source } = location;
  const isManaged = ownerOfManagedQueue(store) !== undefined;
  const owner = source ?? ownerOfManagedQueue(store);
  if (owner === undefined) {
    throw new UsageError(
      `${queue} stores the dead letters of other queues: name the queue in which they failed, which \`kqueuey dlq list ${queue}\` shows`,
    );
  }
  const countStored = async (): Promise<number> =>
    sizeOf(await client.describeQueue(store, { signal }));
  await confirmOnCluster(context, options, async () => {
    const count = await describeAmount(client, location, signal);
    return `delete ${count} of queue ${owner}`;
  });
  let deleted: number;
  if (source === undefined) {
    // The owner may no longer use this managed queue.
    deleted = await countStored();
    await client.purgeQueue(store, { signal });
  } else ({ deleted } = await client.purgeDeadLetters(source, { signal }));
  const left = isManaged ? 0 : await countStored();
  const rest = left === 0 ? "" : `; ${store} still holds ${formatMessages(left)}`;
  const earlier = await describeEarlierLetters(client, location, signal);
  print(context, options, {
    json: { queue: owner, deleted },
    text: `deleted ${formatDeadLetters(deleted)} of ${owner}${rest}\n${earlier}`,
  });
}

async function locateDeletable(
  client: ClusterClient,
  queue: string,
  signal: AbortSignal,
): Promise<DeadLetterLocation> {
  const location = await requireLocation(client, queue, signal);
  if (location.store !== location.source) return location;
  throw new UsageError(
    `queue ${queue} is its own dead-letter queue, so all its messages are live jobs`,
  );
}
