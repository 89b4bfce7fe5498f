/** `kqueuey group cancel`: removes the messages of one message group after confirmation. */
import { type CancelledMessages, type ClusterClient, KQueueyError } from "@kqueuey/client";
import type { Command } from "commander";
import { addClusterOptions, print, withClient } from "../../cluster/cluster-command.ts";
import { ignoreUnlessCancelled } from "../../cluster/queue-stats.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { escapeControls, formatCount, formatMessages } from "../../render/table.ts";
import { addYesOption, type ConfirmOptions, confirmOnCluster } from "../queue/confirm.ts";

interface Options extends ConfirmOptions {
  readonly running?: boolean;
  readonly deadLetters?: boolean;
}

interface Target {
  readonly queue: string;
  readonly groupId: string;
}

/** Registers `kqueuey group cancel`. */
export function addGroupCancel(parent: Command, context: CliContext): void {
  const command = parent
    .command("cancel")
    .summary("remove the messages of one message group")
    .description(
      "Removes a group's available and delayed messages. Messages that are sent meanwhile stay. " +
        "An interrupted command prints its counts so far, and can be repeated. " +
        `Exits with ${EXIT_CODE.refused} if it left a message that is in flight or on its way to another queue.`,
    )
    .argument("<queue>", "queue name")
    .argument("<group>", "message group id")
    .option(
      "--running",
      "also cancel messages in flight: abort their handlers, and never retry them",
    )
    .option("--dead-letters", "also delete the group's dead letters");
  addClusterOptions(addYesOption(command), [
    "kqueuey group cancel webhooks customer-7",
    "kqueuey group cancel webhooks customer-7 --running --dead-letters --yes",
  ]).action((queue: string, groupId: string, options: Options) =>
    withClient(context, options, (client) =>
      cancelGroup(context, client, { queue, groupId }, options),
    ),
  );
}

async function cancelGroup(
  context: CliContext,
  client: ClusterClient,
  target: Target,
  options: Options,
): Promise<void> {
  const { queue, groupId } = target;
  const { running, deadLetters } = options;
  await confirmOnCluster(context, options, () => describeAction(context, client, target, options));
  const report = (counts: CancelledMessages, complete: boolean): void =>
    print(context, options, {
      json: { ...target, ...counts, complete },
      text: describeCounts(target, counts, complete),
    });
  const counts = await client
    .queue(queue)
    .cancelAll({ groupId, running, deadLetters, signal: context.signal })
    .catch((error: unknown) => {
      const soFar = countsOf(error);
      if (soFar !== undefined) report(soFar, false);
      throw error;
    });
  report(counts, true);
  if (counts.running + counts.moving > 0) throw new CommandExit(EXIT_CODE.refused);
}

/** A key that may cancel messages need not have the right to count them. */
async function describeAction(
  context: CliContext,
  client: ClusterClient,
  { queue, groupId }: Target,
  { running, deadLetters }: Options,
): Promise<string> {
  const list = await client
    .listGroups(queue, { groupId, signal: context.signal })
    .catch((error: unknown) => {
      const code = KQueueyError.is(error) ? error.code : undefined;
      if (code === "QUEUE_NOT_FOUND" || code === "INVALID_ARGUMENT") throw error;
      return ignoreUnlessCancelled(error);
    });
  const { messages = 0, inFlight = 0 } = list?.groups[0] ?? {};
  const waiting =
    list === undefined ? "those that wait" : `${formatCount(messages - inFlight)} waiting`;
  const parts = [
    waiting,
    running === true &&
      (list === undefined ? "those in flight" : `${formatCount(inFlight)} in flight`),
    deadLetters === true && "all dead letters",
  ];
  return `cancel the messages of group ${groupId} in queue ${queue} (${parts.filter(Boolean).join(", ")})`;
}

/** Returns what a call had done before it failed. Returns undefined if it was refused before it could do anything. */
function countsOf(error: unknown): CancelledMessages | undefined {
  if (!KQueueyError.is(error)) return undefined;
  const { cancelled, running, moving } = error.details;
  if (cancelled === undefined) return undefined;
  const counts = { cancelled: Number(cancelled), running: Number(running), moving: Number(moving) };
  const wasInterrupted = error.retryable || error.code === "CANCELLED";
  return wasInterrupted || counts.cancelled > 0 ? counts : undefined;
}

function describeCounts(
  { queue, groupId }: Target,
  counts: CancelledMessages,
  isComplete: boolean,
): string {
  const { cancelled, running, moving } = counts;
  const what = `${formatMessages(cancelled)} of group ${escapeControls(groupId)} in queue ${queue}`;
  const lines = [
    isComplete
      ? `cancelled ${what}`
      : `stopped after cancelling at least ${what}; run the command again for the rest`,
    running > 0 && `left ${formatMessages(running)} in flight; --running cancels running jobs too`,
    moving > 0 &&
      `left ${formatMessages(moving)} on the way to another queue; try again in a moment`,
  ];
  return `${lines.filter(Boolean).join("\n")}\n`;
}
