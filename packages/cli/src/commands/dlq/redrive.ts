/** `kqueuey dlq redrive`: returns some or all dead letters to the queue in which they failed. */
import type { ClusterClient, DeadLetterTarget } from "@kqueuey/client";
import { deadLetterCallsOf } from "@kqueuey/client/internal";
import { hasReason } from "@kqueuey/contract";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { addClusterOptions, withClient } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { EXIT_CODE } from "../../errors/exit-code.ts";
import { formatMessages } from "../../render/table.ts";
import { addYesOption, type ConfirmOptions, confirmOnCluster } from "../queue/confirm.ts";
import { changeEach } from "./outcomes.ts";
import {
  addTaskOptions,
  cancelTask,
  checkTaskOptions,
  listTasks,
  startTask,
  type TaskOptions,
} from "./redrive-task.ts";
import {
  describeElsewhere,
  describeSelected,
  expandDeadLetterIds,
  isUnsupported,
  requireSelection,
  select,
} from "./selection.ts";
import {
  addTarget,
  EXAMPLE_ID,
  formatTarget,
  IDS_HELP,
  parseTarget,
  queueOf,
  type Target,
  type TargetOptions,
} from "./target.ts";

type Options = TaskOptions & ConfirmOptions & TargetOptions;

/** Registers `kqueuey dlq redrive`. */
export function addDlqRedrive(parent: Command, context: CliContext): void {
  const command = addTarget(parent.command("redrive"))
    .summary("run dead letters again")
    .description(
      "Returns dead letters to their queue, where their attempts start over. Without ids, a task " +
        "in the cluster redrives all of them, and continues after Ctrl-C. With ids, or when it waits " +
        `for its task, the command exits with ${EXIT_CODE.refused} unless all of them were redriven. ` +
        "To move messages that are not dead letters, use `kqueuey move`.",
    )
    .argument("[ids...]", IDS_HELP);
  addClusterOptions(addYesOption(addTaskOptions(command)), [
    "kqueuey dlq redrive orders",
    `kqueuey dlq redrive orders ${EXAMPLE_ID}`,
    "kqueuey dlq redrive --store failed --rate 10 --follow",
  ]).action(async (queue: string | undefined, words: string[], options: Options) => {
    const { target, ids } = parseTarget(options, queue, ...words);
    const { to, rate, list, cancel } = options;
    checkTaskOptions(options);
    if (ids.length > 0 && (to ?? rate ?? list ?? cancel) !== undefined)
      throw new UsageError("--to, --rate, --list and --cancel cannot be combined with message ids");
    await withClient(context, options, (client) => {
      if (ids.length > 0) return redriveEach(context, client, { target, ids }, options);
      if (list === true) return listTasks(context, client, target, options);
      if (cancel !== undefined) return cancelTask(context, client, { target, cancel }, options);
      // A command substitution that finds no ids also leads here.
      return redriveAll(context, client, target, options);
    });
  });
}

async function redriveEach(
  context: CliContext,
  client: ClusterClient,
  { target, ids: given }: { readonly target: Target; readonly ids: readonly string[] },
  options: Options,
): Promise<void> {
  const { signal } = context;
  const { selection } = await select(client, target, { signal });
  const ids = await expandDeadLetterIds(client, selection, given, signal);
  await changeEach(context, options, { queue: queueOf(target), ids }, (id) =>
    deadLetterCallsOf(client)
      .redriveOne(selection, id, { signal })
      .catch((error: unknown) => {
        if (hasReason(error, "slot-occupied")) return "slot_occupied";
        throw error;
      }),
  );
}

async function redriveAll(
  context: CliContext,
  client: ClusterClient,
  target: Target,
  options: Options,
): Promise<void> {
  const { to, json } = options;
  const command = `kqueuey dlq redrive ${formatTarget(target)}`;
  const description = await deadLetterCallsOf(client)
    .describe(target, { signal: context.signal })
    .catch((error: unknown) => {
      if (isUnsupported(error)) return undefined;
      throw error;
    });
  // A script may redrive each of its queues. The task of a queue with unlimited attempts finds nothing to move.
  const hasNoStore = description?.selection === undefined && description?.elsewhere.length === 0;
  if (hasNoStore && typeof target === "string" && to === undefined)
    return startTask(context, client, { letters: target, command, selected: undefined }, options);
  const selected = description && requireSelection(target, description);
  // Only a count that the user has confirmed binds the task. Without one, the client can also use older nodes.
  let letters: DeadLetterTarget = target;
  await confirmOnCluster(context, options, () => {
    letters = selected?.selection ?? target;
    const amount =
      selected === undefined
        ? `an unknown number of dead letters of queue ${queueOf(target)}`
        : describeSelected(selected);
    return `redrive ${amount}${to === undefined ? "" : ` to ${to}`}`;
  });
  if (selected !== undefined) {
    const { selection, otherMessages } = selected;
    if (json !== true) context.out(describeElsewhere(selected));
    if (to !== undefined && selection.source === undefined && otherMessages > 0)
      context.err(
        `${selection.store} keeps ${formatMessages(otherMessages)} besides its dead letters; \`kqueuey move ${selection.store} ${to}\` moves every message\n`,
      );
  }
  await startTask(context, client, { letters, command, selected }, options);
}
