/** The arguments that name dead letters: a queue, whose meaning the cluster decides, or `--source` and `--store`. */
import type { DeadLetterFilter } from "@kqueuey/client";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";

/** The dead letters that the user has named. */
export type Target = string | DeadLetterFilter;

/** The options that replace the queue argument. */
export interface TargetOptions {
  readonly source?: string;
  readonly store?: string;
}

/** The help of the ids that some `dlq` commands take. */
export const IDS_HELP = "the message ids, as printed by `kqueuey dlq list`";
/** The message id in the examples of the help. */
export const EXAMPLE_ID = "0b5d50be-f5df-84f0-97aa-bb784e8820a1";

const ID_START = /^[\da-f]{8}(?:-[\da-f-]*)?$/i;

/** Adds the queue argument and the options that replace it. */
export function addTarget(
  command: Command,
  queueHelp = "the queue in which the messages failed, or a dead-letter queue",
): Command {
  return command
    .argument("[queue]", queueHelp)
    .option("--source <queue>", "instead of a queue: the dead letters that failed in this queue")
    .option("--store <queue>", "instead of a queue: the dead letters that this queue holds");
}

/** Splits the arguments into the target and the message ids. With `--source` or `--store`, all of them are ids. */
export function parseTarget(
  { source, store }: TargetOptions,
  ...given: readonly (string | undefined)[]
): { readonly target: Target; readonly ids: readonly string[] } {
  const words = given.filter((word) => word !== undefined);
  const [first, ...rest] = words;
  if (source === undefined && store === undefined) {
    if (first === undefined) throw new UsageError("name a queue, or use --source or --store");
    return { target: first, ids: rest };
  }
  if (first !== undefined && !ID_START.test(first))
    throw new UsageError(`--source and --store replace the queue, so leave out ${first}`);
  return { target: { source, store }, ids: words };
}

/** Returns the target of a command that takes no message ids. */
export function parseOnlyTarget(options: TargetOptions, queue: string | undefined): Target {
  const { target, ids } = parseTarget(options, queue);
  if (ids.length === 0) return target;
  throw new UsageError(`--source and --store replace the queue, so leave out ${queue}`);
}

/** Returns the target as the arguments of a command. */
export function formatTarget(target: Target): string {
  if (typeof target === "string") return target;
  const { source, store } = target;
  return [source && `--source ${source}`, store && `--store ${store}`].filter(Boolean).join(" ");
}

/** Returns the queue that the user has named, which is the source if there are two. */
export function queueOf(target: Target): string {
  return typeof target === "string" ? target : (target.source ?? target.store ?? "");
}
