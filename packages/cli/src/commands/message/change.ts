/** `kqueuey message cancel` and `reschedule`: change one message. */
import type {
  CancelOutcome,
  ClusterClient,
  DueTime,
  KeyTarget,
  MessageTarget,
  QueueHandle,
  RescheduleOutcome,
} from "@kqueuey/client";
import { cancelCountingDescendants } from "@kqueuey/client/internal";
import { formatAmount } from "@kqueuey/client/shared";
import { RELAXED_LIMITS } from "@kqueuey/contract";
import { type Command, Option } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { durationParser, parseTime } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { tryRead } from "../../cluster/unchanged.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { expandId } from "./short-ids.ts";

interface Options extends ClusterOptions {
  readonly slot?: string;
  readonly running?: boolean;
  readonly descendants?: boolean;
  readonly key?: string;
  readonly delay?: number;
  readonly at?: Date;
  readonly acceptIncomplete?: boolean;
}

type Outcome = CancelOutcome | RescheduleOutcome;

const ID = "the message id, as printed by send, receive and peek";
const SLOT = "select the next message of this slot instead of giving an id";
const KEY = "select the message that was sent with this deduplication key";
const EXAMPLE_ID = "0b5d50be-f5df-84f0-97aa-bb784e8820a1";
const EXITS = `Exits with ${EXIT_CODE.refused} if nothing was changed.`;

/** Registers `kqueuey message cancel`. */
export function addMessageCancel(parent: Command, context: CliContext): void {
  const command = parent
    .command("cancel")
    .summary("remove a message before it is delivered")
    .description(
      "Removes an available or delayed message. With --running, it also stops a running job. " +
        `The children of a parent keep running, unless you add --descendants. ${EXITS}`,
    )
    .argument("<queue>", "queue name")
    .argument("[id]", ID)
    .option("--slot <name>", SLOT)
    .addOption(new Option("--key <key>", KEY).conflicts("slot"));
  command.option(
    "--running",
    "also cancel a message in flight: abort its handler, and never retry it",
  );
  command.addOption(
    new Option(
      "--descendants",
      "also cancel a parent's children and theirs, including running ones and dead letters",
    ).conflicts("slot"),
  );
  addClusterOptions(command, [
    `kqueuey message cancel orders ${EXAMPLE_ID}`,
    "kqueuey message cancel documents --key doc-7 --descendants",
    "kqueuey message cancel reminders --slot user-7",
  ]).action(async (queue: string, id: string | undefined, options: Options) => {
    const given = targetOf(id, options);
    const { signal } = context;
    await withClient(context, options, async (client) => {
      const target = await expandTarget(client, queue, given, signal);
      const { running, descendants, json } = options;
      if (descendants && (typeof target === "string" || "key" in target)) {
        const flow = await cancelCountingDescendants(
          client,
          { queue, target },
          { running, signal },
        );
        return report(context, options, { queue, target, ...flow });
      }
      const handle = client.queue(queue);
      // Only a search finds a message by its key, and that would delay the cancellation by seconds in a large queue.
      const note =
        !json && typeof target === "string" && (await isUnfinishedParent(context, handle, target))
          ? `its children keep running; to cancel them too: kqueuey message cancel ${queue} ${target} --descendants\n`
          : undefined;
      const outcome = await handle.cancel(target, { running, signal });
      report(context, options, { queue, target, outcome, note });
    });
  });
}

/** Registers `kqueuey message reschedule`. */
export function addMessageReschedule(parent: Command, context: CliContext): void {
  const command = parent
    .command("reschedule")
    .summary("change when a message is delivered")
    .description(`Changes when a message becomes available, up to 366 days in the future. ${EXITS}`)
    .argument("<queue>", "queue name")
    .argument("[id]", ID)
    .option("--slot <name>", SLOT)
    .addOption(new Option("--key <key>", KEY).conflicts("slot"))
    .option(
      "--delay <time>",
      "the new delay from now; 0 makes the message available at once",
      durationParser(RELAXED_LIMITS.messageDelayMs),
    )
    .addOption(
      new Option("--at <timestamp>", "the new time, such as 2030-01-31T09:00+01:00")
        .argParser(parseTime)
        .conflicts("delay"),
    )
    .option("--accept-incomplete", "release a parent although its children are not all done");
  addClusterOptions(command, [
    `kqueuey message reschedule orders ${EXAMPLE_ID} --delay 0`,
    "kqueuey message reschedule reminders --slot user-7 --delay 2h",
  ]).action(async (queue: string, id: string | undefined, options: Options) => {
    const [given, due] = [targetOf(id, options), dueTimeOf(options)];
    const { signal } = context;
    await withClient(context, options, async (client) => {
      const target = await expandTarget(client, queue, given, signal);
      const outcome = await client
        .queue(queue)
        .reschedule(target, due, { acceptIncomplete: options.acceptIncomplete, signal });
      report(context, options, { queue, target, outcome });
    });
  });
}

function targetOf(id: string | undefined, { slot, key }: Options): MessageTarget | KeyTarget {
  if (id !== undefined && (slot ?? key) === undefined) return id;
  if (id === undefined && key !== undefined) return { key };
  if (id === undefined && slot !== undefined) return { slot };
  throw new UsageError("give either a message id or --slot or --key");
}

async function expandTarget(
  client: ClusterClient,
  queue: string,
  target: MessageTarget | KeyTarget,
  signal: AbortSignal,
): Promise<MessageTarget | KeyTarget> {
  return typeof target === "string" ? await expandId(client, queue, target, signal) : target;
}

/** A failure of this read does not prevent the change. */
async function isUnfinishedParent(
  context: CliContext,
  queue: Pick<QueueHandle, "result">,
  id: string,
): Promise<boolean> {
  const { status, children } = (await tryRead(context, (call) => queue.result(id, call))) ?? {};
  return status === "waiting" && children !== undefined && children.done < children.total;
}

function dueTimeOf({ delay, at }: Options): DueTime {
  if (at !== undefined) return { at };
  if (delay !== undefined) return { delayMs: delay };
  throw new UsageError("give the new time with --delay or --at; --delay 0 means now");
}

function report(
  context: CliContext,
  options: Options,
  change: {
    readonly queue: string;
    readonly target: MessageTarget | KeyTarget;
    readonly outcome: Outcome;
    /** The number of cancelled descendants, if they were to be cancelled. */
    readonly descendants?: number;
    /** The lines that follow the report of a change. */
    readonly note?: string | undefined;
  },
): void {
  const { queue, target, outcome, descendants, note = "" } = change;
  const isById = typeof target === "string";
  const subject = isById ? `message ${target}` : describeTarget(target);
  const others = descendants ? formatAmount(descendants, "descendant") : "";
  // The descendants of a parent outlive its plain cancellation.
  const isOrphaned = outcome === "gone" && others !== "";
  const why = isOrphaned ? undefined : whyUnchanged(queue, target, outcome);
  const done = isOrphaned
    ? `cancelled ${others} of ${subject}, which had already left the queue`
    : `${outcome} ${subject}${others && ` and ${others}`}`;
  print(context, options, {
    json: { queue, ...(isById ? { messageId: target } : target), outcome, descendants },
    text: why === undefined ? `${done}\n${note}` : `nothing changed: ${subject} ${why}\n`,
  });
  if (why !== undefined) throw new CommandExit(EXIT_CODE.refused);
}

function describeTarget(target: { readonly slot: string } | KeyTarget): string {
  return "slot" in target
    ? `the message in slot ${target.slot}`
    : `the message with key ${target.key}`;
}

function whyUnchanged(
  queue: string,
  target: MessageTarget | KeyTarget,
  outcome: Outcome,
): string | undefined {
  const words = `${queue} ${typeof target === "string" ? target : "ID"}`;
  switch (outcome) {
    case "cancelled":
    case "rescheduled":
      return undefined;
    case "in_flight":
      return "is in flight; only `message cancel --running` interrupts a worker";
    case "moving":
      return "is on its way to another queue; try again in a moment";
    case "gone":
      return `is not in ${queue}; it may have been acknowledged, cancelled or replaced`;
    case "dead_letter":
      return `is a dead letter\nnext: kqueuey dlq redrive ${words}`;
  }
}
