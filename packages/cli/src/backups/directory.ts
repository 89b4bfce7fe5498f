/** Reads and verifies the data directory of a stopped node, for `kqueuey verify` and `kqueuey recover`. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { KQueueyError } from "@kqueuey/contract";
import { checkDirectory, type InspectedQueue, refusalText } from "@kqueuey/server";
import { Finished, print } from "../cluster-command.ts";
import { whenAborted } from "../commands/serve.ts";
import type { CliContext } from "../context.ts";
import { EXIT_CODE } from "../exit-code.ts";
import { Progress } from "../render/progress.ts";
import { formatCount, formatMessages } from "../render/table.ts";
import { countOf } from "./words.ts";

/** Whether `path` looks like a node's data directory. */
export function isDataDirectory(path: string): boolean {
  return ["node.meta", "wal", "groups"].some((name) => existsSync(join(path, name)));
}

/** Reads a whole data directory and reports progress. Ctrl-C rejects with CANCELLED. */
export async function readDirectory(
  context: CliContext,
  path: string,
  verb: string,
): ReturnType<typeof checkDirectory> {
  const { signal } = context;
  const progress = new Progress(context, verb, "%");
  const found = checkDirectory(path, (part) => {
    // The check cannot be cancelled. After Ctrl-C it keeps reading until the process exits, which is soon.
    if (!signal.aborted) progress.show({ done: part * 100, part });
  });
  const interrupted = whenAborted(signal).then(() => {
    throw new KQueueyError("CANCELLED", "interrupted");
  });
  return Promise.race([found, interrupted]).finally(() => progress.end());
}

/** Prints the result of verifying a data directory, and exits with code 2 if it is corrupt or unusable. */
export async function verifyDirectory(
  context: CliContext,
  path: string,
  options: { readonly json: boolean | undefined },
): Promise<void> {
  const found = await readDirectory(context, path, "checked");
  if (found.kind === "read") {
    const damaged = found.queues.filter((queue) => queue.damaged > 0);
    const lines = damaged.length === 0 ? [wholeLine(path, found)] : damagedLines(path, damaged);
    const { node, queues } = found;
    const json = { directory: path, node, isWhole: damaged.length === 0, queues };
    print(context, options, { json, text: `${lines.join("\n")}\n` });
    if (damaged.length === 0) return;
  } else {
    const problem = found.kind === "refused" ? refusalText(found.refusal) : found.failure.message;
    const isNewer = found.kind === "failed" && found.failure.code === "newer-format";
    const advice = found.kind === "refused" || isNewer ? [] : LOST_STATE;
    const lines = [`${path} can't be used as it is: ${problem}`, ...advice];
    const json = { directory: path, isWhole: false, problem };
    print(context, options, { json, text: `${lines.join("\n")}\n` });
  }
  throw new Finished(EXIT_CODE.usage);
}

function wholeLine(
  path: string,
  { node, queues }: { readonly node: number; readonly queues: readonly InspectedQueue[] },
): string {
  const messages = queues.reduce((sum, queue) => sum + queue.messages, 0);
  const held = `${formatMessages(messages)} in ${countOf(queues.length, "queue")}`;
  return `${path} is whole: node ${node} has ${held}, as far as its log goes`;
}

function damagedLines(path: string, queues: readonly InspectedQueue[]): readonly string[] {
  return [
    `${path} has lost bodies of messages:`,
    ...queues.map(
      ({ name, messages, damaged }) =>
        `  queue ${name}: ${formatCount(damaged)} of ${formatMessages(messages)}`,
    ),
    "Start the node while the others run: it fetches them from there. `kqueuey cluster lost` then names what no",
    "node has. If there are no others, these messages are in a backup alone.",
  ];
}

const LOST_STATE = [
  "Leave the directory as it is, and start the node while a majority of the others runs: it says that it lost its",
  "memory, and gets everything anew from them. If there is no majority any more, restore the newest backup.",
];
