/** The confirmation prompt before a destructive operation. Only interactive users are asked, never scripts. */
import type { ClusterClient } from "@kqueuey/client";
import { readerOf } from "@kqueuey/client/internal";
import {
  type ChildRemoval,
  type ClusterReader,
  describeAttributeLosses,
  describeRemoval,
  describeRemovedChildren,
  type Removal,
  type StoragePeriods,
} from "@kqueuey/client/shared";
import type { Command } from "commander";
import type { ClusterOptions } from "../../cluster/cluster-command.ts";
import { targetOf } from "../../contexts/target.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { escapeControls } from "../../render/table.ts";

/** The options of a command that asks for confirmation. */
export interface ConfirmOptions extends ClusterOptions {
  readonly yes?: boolean;
}

/** Adds `--yes` to a command. */
export function addYesOption(command: Command): Command {
  return command.option(
    "-y, --yes",
    "skip the confirmation prompt; scripts and pipes are never prompted",
  );
}

/** Shows an interactive user what the action removes, and then asks as `confirmOnCluster` does. */
export async function confirmRemoval(
  context: CliContext,
  client: ClusterClient,
  options: ConfirmOptions,
  removal: Removal,
): Promise<void> {
  if (!isPrompted(context, options)) return;
  const effects = await describeRemoval(readerOf(client, context.signal), removal);
  await ask(context, options, actionOf(removal), [
    effects,
    ...(await warnOfChildren(context, client, removal)),
  ]);
}

/** Asks an interactive user if a shorter retention or history deletes data in any of the queues. */
export async function confirmAttributeLosses(
  context: CliContext,
  client: ClusterClient,
  options: ConfirmOptions,
  { queues, ...periods }: StoragePeriods & { readonly queues: readonly string[] },
): Promise<void> {
  await confirmIfWarned(context, options, "change the attributes", async () => {
    const effects: string[] = [];
    const reader = readerOf(client, context.signal);
    for (const queue of queues)
      effects.push(...(await describeAttributeLosses(reader, queue, periods)));
    return effects;
  });
}

/**
 * Prompts an interactive user, and exits with code 130 unless the user answers yes. `describe` and `warn` are called
 * only if the user is asked.
 */
export async function confirmOnCluster(
  context: CliContext,
  options: ConfirmOptions,
  describe: () => Promise<string> | string,
  warn: () => Promise<readonly string[]> = async () => [],
): Promise<void> {
  if (isPrompted(context, options)) await ask(context, options, await describe(), await warn());
}

/** Asks an interactive user only if `warn` returns a warning. */
export async function confirmIfWarned(
  context: CliContext,
  options: ConfirmOptions,
  action: string,
  warn: () => Promise<readonly string[]>,
): Promise<void> {
  const warnings = isPrompted(context, options) ? await warn() : [];
  if (warnings.length > 0) await ask(context, options, action, warnings);
}

/** Returns the warning for a removal that deletes children, or else nothing. */
export async function warnOfChildren(
  context: CliContext,
  client: ClusterClient,
  removal: ChildRemoval,
): Promise<readonly string[]> {
  const readerFor = (signal: AbortSignal): ClusterReader => readerOf(client, signal);
  const warning = await describeRemovedChildren(readerFor, removal, context.signal);
  return warning === undefined ? [] : [warning];
}

function actionOf(removal: Removal): string {
  switch (removal.kind) {
    case "deleteQueue":
      return `delete queue ${removal.queue}`;
    case "purgeQueue":
      return `purge queue ${removal.queue}`;
    case "deleteTopic":
      return `delete topic ${removal.topic}`;
    case "unsubscribe":
      return `unsubscribe queue ${removal.queue} from topic ${removal.topic}`;
    case "discard":
      return `discard the backlog of topic ${removal.topic} for queue ${removal.queue}`;
  }
}

async function ask(
  context: CliContext,
  options: ConfirmOptions,
  action: string,
  effects: readonly string[],
): Promise<void> {
  const { context: name, endpoints } = targetOf(context, options);
  const where = name === undefined ? endpoints.join(", ") : `${name} (${endpoints.join(", ")})`;
  for (const effect of effects) context.err(`${escapeControls(effect)}\n`);
  const answer = (await context.ask?.(`${escapeControls(action)} on ${where}? [y/N] `)) ?? "";
  if (/^\s*y(es)?\s*$/i.test(answer)) return;
  context.err(`${answer === "\n" ? answer : ""}nothing was changed\n`);
  throw new CommandExit(EXIT_CODE.interrupted);
}

function isPrompted(context: CliContext, { yes }: ConfirmOptions): boolean {
  return context.ask !== undefined && yes !== true && context.isTyped?.() === true;
}
