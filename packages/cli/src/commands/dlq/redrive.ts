/** `kqueuey dlq redrive`: returns some or all dead letters to the queue in which they failed. */
import type { ClusterClient } from "@kqueuey/client";
import { readerOf } from "@kqueuey/client/internal";
import {
  type DeadLetterLocation,
  isNamedAsDeadLetterQueue,
  locateDeadLetters,
} from "@kqueuey/client/shared";
import { hasReason, ownerOfManagedQueue } from "@kqueuey/contract";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { addClusterOptions, withClient } from "../../cluster/cluster-command.ts";
import { sizeOf } from "../../cluster/queue-stats.ts";
import type { CliContext } from "../../environment.ts";
import { EXIT_CODE } from "../../errors/exit-code.ts";
import { formatMessages } from "../../render/table.ts";
import { addYesOption, type ConfirmOptions, confirmOnCluster } from "../queue/confirm.ts";
import {
  describeAmount,
  describeEarlierLetters,
  EXAMPLE_ID,
  expandDeadLetterIds,
  QUEUE_HELP,
} from "./location.ts";
import { changeEach } from "./outcomes.ts";
import { addTaskOptions, checkTaskOptions, runTask, type TaskOptions } from "./redrive-task.ts";

/** Registers `kqueuey dlq redrive`. */
export function addDlqRedrive(parent: Command, context: CliContext): void {
  const command = parent
    .command("redrive")
    .summary("run dead letters again")
    .description(
      "Returns dead letters to their queue, where their attempts start over. Without ids, a task " +
        "in the cluster redrives all of them, and continues after Ctrl-C. With ids, the command " +
        `exits with ${EXIT_CODE.refused} unless all of them were redriven.`,
    )
    .argument("<queue>", `${QUEUE_HELP}, or a shared dead-letter queue`)
    .argument("[ids...]", "the message ids, as printed by `kqueuey dlq list`");
  addClusterOptions(addYesOption(addTaskOptions(command)), [
    "kqueuey dlq redrive orders",
    `kqueuey dlq redrive orders ${EXAMPLE_ID}`,
    "kqueuey dlq redrive orders --rate 10 --follow",
  ]).action(
    async (queue: string, ids: readonly string[], options: TaskOptions & ConfirmOptions) => {
      const { signal } = context;
      const { to, rate, list, cancel } = options;
      checkTaskOptions(options);
      if (ids.length > 0 && (to ?? rate ?? list ?? cancel) !== undefined)
        throw new UsageError(
          "--to, --rate, --list and --cancel cannot be combined with message ids",
        );
      await withClient(context, options, async (client) => {
        const location = await locate(client, queue, to, signal);
        if (ids.length === 0) {
          // A command substitution that finds no ids also leads here.
          if ((list ?? cancel) === undefined)
            await confirmOnCluster(context, options, () =>
              describeRedrive(client, location, to, signal),
            );
          if (options.json !== true)
            context.out(await describeEarlierLetters(client, location, signal));
          await runTask(
            context,
            client,
            { command: `kqueuey dlq redrive ${queue}`, ...location },
            options,
          );
          return;
        }
        const handle = client.queue(location.source ?? location.store);
        const wholeIds = await expandDeadLetterIds(client, location, ids, signal);
        await changeEach(context, options, { queue, ids: wholeIds }, (id) =>
          handle.redrive(id, { signal }).catch((error: unknown) => {
            if (hasReason(error, "slot-occupied")) return "slot_occupied";
            throw error;
          }),
        );
      });
    },
  );
}

async function describeRedrive(
  client: ClusterClient,
  location: DeadLetterLocation,
  to: string | undefined,
  signal: AbortSignal,
): Promise<string> {
  const { store, source } = location;
  const owner = source ?? ownerOfManagedQueue(store);
  // With --to, a task on a whole dead-letter queue also moves the messages that are not dead letters.
  const count =
    to !== undefined && owner === undefined
      ? formatMessages(sizeOf(await client.describeQueue(store, { signal })))
      : await describeAmount(client, location, signal);
  return `redrive ${count} of queue ${owner ?? store}${to === undefined ? "" : ` to ${to}`}`;
}

async function locate(
  client: ClusterClient,
  queue: string,
  to: string | undefined,
  signal: AbortSignal,
): Promise<DeadLetterLocation> {
  const reader = readerOf(client, signal);
  const location = (await locateDeadLetters(reader, queue)) ?? { store: queue };
  if (location.source !== undefined || ownerOfManagedQueue(location.store) !== undefined)
    return location;
  // Without --to, only dead-lettered messages move, so any queue is safe. With --to, every message moves, so the queue
  // must really be a dead-letter queue.
  if (to === undefined || (await isNamedAsDeadLetterQueue(reader, queue))) return location;
  throw new UsageError(
    `queue ${queue} has no dead letters and is not a dead-letter queue; \`kqueuey dlq list\` shows the queues that have some`,
  );
}
