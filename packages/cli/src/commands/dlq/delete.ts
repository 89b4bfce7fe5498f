/**
 * `kqueuey dlq delete` and `kqueuey dlq purge`: delete some or all dead letters of a queue. Both pass a selection to the
 * cluster, which deletes no message outside it.
 */
import type { ClusterClient, Explanation } from "@kqueuey/client";
import { deadLetterCallsOf } from "@kqueuey/client/internal";
import { describeChildrenAmong, describeLeftMessages } from "@kqueuey/client/shared";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { addClusterOptions, print, withClient } from "../../cluster/cluster-command.ts";
import { tryRead } from "../../cluster/unchanged.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { formatDeadLetters } from "../../render/dead-letters.ts";
import { formatMessages } from "../../render/table.ts";
import {
  addYesOption,
  type ConfirmOptions,
  confirmIfWarned,
  confirmOnCluster,
  warnOfChildren,
} from "../queue/confirm.ts";
import { changeEach } from "./outcomes.ts";
import {
  describeElsewhere,
  describeSelected,
  expandDeadLetterIds,
  formatPlace,
  select,
} from "./selection.ts";
import {
  addTarget,
  EXAMPLE_ID,
  IDS_HELP,
  parseOnlyTarget,
  parseTarget,
  queueOf,
  type Target,
  type TargetOptions,
} from "./target.ts";

/** Registers `kqueuey dlq delete`. */
export function addDlqDelete(parent: Command, context: CliContext): void {
  const command = addTarget(parent.command("delete"))
    .summary("delete dead letters by id")
    .description(
      `Deletes the given dead letters, and asks first if one is the child of a parent. Exits with ${EXIT_CODE.refused} unless all of them were deleted.`,
    )
    .argument("[ids...]", IDS_HELP);
  addClusterOptions(addYesOption(command), [`kqueuey dlq delete orders ${EXAMPLE_ID}`]).action(
    async (queue: string | undefined, words: string[], options: ConfirmOptions & TargetOptions) => {
      const { signal } = context;
      const { target, ids: given } = parseTarget(options, queue, ...words);
      if (given.length === 0)
        throw new UsageError("give at least one message id; `kqueuey dlq purge` deletes all");
      await withClient(context, options, async (client) => {
        const { selection } = await select(client, target, { signal });
        const ids = await expandDeadLetterIds(client, selection, given, signal);
        await confirmIfWarned(context, options, `delete ${formatDeadLetters(ids.length)}`, () =>
          warnOfChildrenAmong(context, client, selection.store, ids),
        );
        await changeEach(context, options, { queue: queueOf(target), ids }, (id) =>
          deadLetterCallsOf(client).deleteOne(selection, id, { signal }),
        );
      });
    },
  );
}

async function warnOfChildrenAmong(
  context: CliContext,
  client: ClusterClient,
  store: string,
  ids: readonly string[],
): Promise<readonly string[]> {
  const letters: Explanation[] = [];
  for (const id of new Set(ids)) {
    const letter = await tryRead(context, (call) => client.explainMessage(store, id, call));
    // The other reads would fail too, and each of them would delay the deletion.
    if (letter === undefined) break;
    letters.push(letter);
  }
  const warning = describeChildrenAmong(letters);
  return warning === undefined ? [] : [warning];
}

/** Registers `kqueuey dlq purge`. */
export function addDlqPurge(parent: Command, context: CliContext): void {
  const command = addTarget(parent.command("purge"), "the queue in which the messages failed")
    .summary("delete all dead letters of a queue")
    .description(
      "Deletes the dead letters that a queue has now. Its other messages stay, and so do the other " +
        `messages of a shared dead-letter queue. Exits with ${EXIT_CODE.refused} if a dead letter could not be deleted.`,
    );
  addClusterOptions(addYesOption(command), [
    "kqueuey dlq purge orders",
    "kqueuey dlq purge --store failed --yes",
  ]).action(async (queue: string | undefined, options: ConfirmOptions & TargetOptions) => {
    const target = parseOnlyTarget(options, queue);
    await withClient(context, options, (client) => purge(context, client, target, options));
  });
}

async function purge(
  context: CliContext,
  client: ClusterClient,
  target: Target,
  options: ConfirmOptions,
): Promise<void> {
  const { signal } = context;
  const selected = await select(client, target, { signal, isForPurge: true });
  const { selection, otherMessages } = selected;
  await confirmOnCluster(
    context,
    options,
    () => `delete ${describeSelected(selected)}`,
    () => warnOfChildren(context, client, { kind: "purgeDeadLetters", selection }),
  );
  const { deleted, left } = await client.purgeDeadLetters(selection, { signal });
  const { store, source } = selection;
  const others =
    otherMessages === 0 ? "" : `; ${store} still holds ${formatMessages(otherMessages)}`;
  const lines = (left ?? []).map((each) => `left ${describeLeftMessages(each)}: try again later\n`);
  print(context, options, {
    json: { queue: source ?? store, deleted, left },
    text: `deleted ${formatDeadLetters(deleted)} ${formatPlace(selection)}${others}\n${lines.join("")}${describeElsewhere(selected)}`,
  });
  if (left !== undefined) throw new CommandExit(EXIT_CODE.refused);
}
