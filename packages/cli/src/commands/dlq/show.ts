/** `kqueuey dlq show`: prints one dead letter with its whole body and its failed attempts. */
import type { PeekedMessage } from "@kqueuey/client";
import { KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { definedPairs, renderJobDetails } from "../../render/jobs.ts";
import { formatCount, formatTime, renderPairs } from "../../render/table.ts";
import { messageToJson } from "../message/peek.ts";
import { contentPairs } from "../message/show.ts";
import { expandDeadLetterIds, findDeadLetter, reasonOf, select } from "./selection.ts";
import { addTarget, EXAMPLE_ID, parseTarget, queueOf, type TargetOptions } from "./target.ts";

type Options = ClusterOptions & TargetOptions;

/** Registers `kqueuey dlq show`. */
export function addDlqShow(parent: Command, context: CliContext): void {
  const command = addTarget(parent.command("show"))
    .summary("show one dead letter and its failed attempts")
    .description(
      "Shows the body, attributes and failed attempts of a dead letter, without consuming it.",
    )
    .argument("[id]", "the message id, as printed by `kqueuey dlq list`");
  addClusterOptions(command, [
    `kqueuey dlq show orders ${EXAMPLE_ID}`,
    `kqueuey dlq show orders ${EXAMPLE_ID} --json | jq -r .body`,
  ]).action(async (name: string | undefined, word: string | undefined, options: Options) => {
    const { signal } = context;
    const { target, ids } = parseTarget(options, name, word);
    const [id] = ids;
    if (id === undefined || ids.length > 1) throw new UsageError("give exactly one message id");
    const queue = queueOf(target);
    const found = await withClient(context, options, async (client) => {
      const { selection } = await select(client, target, { signal });
      const [wholeId = id] = await expandDeadLetterIds(client, selection, [id], signal);
      const query = { id: wholeId, bodyBytes: RELAXED_LIMITS.peekBodyBytes.max, signal };
      return findDeadLetter(client, selection, query);
    });
    if (found === undefined) {
      const text = `message ${id} is not a dead letter of ${queue}: \`kqueuey message explain ${queue} ${id}\` says where it is`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    const { message, job } = found;
    print(context, options, {
      json: { ...messageToJson(message), reason: reasonOf(message), job },
      text: renderMessage(message) + renderJobDetails(job),
    });
  });
}

function renderMessage(message: PeekedMessage): string {
  return renderPairs(
    definedPairs([
      ["message id", message.id],
      ["queue", message.deadLetterSource],
      ["sent", message.isLost ? undefined : formatTime(message.sentAtMs)],
      ["attempts", formatCount(message.attempts)],
      ["reason", reasonOf(message)],
      ...contentPairs(message),
    ]),
  );
}
