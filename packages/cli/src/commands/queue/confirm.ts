/** The confirmation prompt before a destructive operation. Only interactive users are asked, never scripts. */
import type { ClusterClient } from "@kqueuey/client";
import type { Command } from "commander";
import type { ClusterOptions } from "../../cluster/cluster-command.ts";
import { targetOf } from "../../contexts/target.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { escapeControls, formatMessages } from "../../render/table.ts";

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

/** Prompts an interactive user, and exits with code 130 unless the user answers yes. */
export async function confirm(
  context: CliContext,
  client: ClusterClient,
  call: {
    /** The operation: "delete" or "purge". */
    readonly verb: string;
    readonly queue: string;
    readonly options: ConfirmOptions;
  },
): Promise<void> {
  const { signal } = context;
  const { verb, queue, options } = call;
  await confirmOnCluster(context, options, async () => {
    const { available, inFlight, delayed, attributes } = await client.describeQueue(queue, {
      signal,
    });
    const letters =
      verb === "delete" && attributes.attempts !== undefined ? " and its dead letters" : "";
    const messages = formatMessages(available + inFlight + delayed) + letters;
    return `${verb} queue ${queue} (${messages})`;
  });
}

/** Like `confirm`, for any action on the cluster. `describe` is called only if the user is asked. */
export async function confirmOnCluster(
  context: CliContext,
  options: ConfirmOptions,
  describe: () => Promise<string> | string,
): Promise<void> {
  if (!isPrompted(context, options)) return;
  const { context: name, endpoints } = targetOf(context, options);
  const where = name === undefined ? endpoints.join(", ") : `${name} (${endpoints.join(", ")})`;
  const action = `${escapeControls(await describe())} on ${where}`;
  const answer = (await context.ask?.(`${action}? [y/N] `)) ?? "";
  if (/^\s*y(es)?\s*$/i.test(answer)) return;
  context.err(`${answer === "\n" ? answer : ""}nothing was changed\n`);
  throw new CommandExit(EXIT_CODE.interrupted);
}

function isPrompted(context: CliContext, { yes }: ConfirmOptions): boolean {
  return context.ask !== undefined && yes !== true && context.isTyped?.() === true;
}
