/** `kqueuey recover`: disaster recovery. Exports a stopped node's data as a backup after quorum is permanently lost. */
import { KQueueyError } from "@kqueuey/contract";
import { lastWriteOf, refusalText, salvageCopy } from "@kqueuey/server";
import type { Command } from "commander";
import { CopyProgress } from "../backups/copy-progress.ts";
import { isDataDirectory, readDirectory } from "../backups/directory.ts";
import { saveCopy, whileWanted } from "../backups/whole-file.ts";
import { countOf, describeHead } from "../backups/words.ts";
import { exampleText, print } from "../cluster-command.ts";
import type { CliContext } from "../context.ts";
import { formatCount, formatMessages, formatTime } from "../render/table.ts";

interface Options {
  readonly json: boolean | undefined;
  readonly to?: string;
}

export function addRecover(program: Command, context: CliContext): void {
  program
    .command("recover")
    .summary("save what a stopped node has when most others are lost for good")
    .description(
      "For a cluster whose majority will never come back. Without --to it says how far the node's log goes:\n" +
        "run it on every node that is left, and take the one with the highest term, then entry. With --to it\n" +
        "writes all that this node has into a copy, for `kqueuey restore`. The directory is not changed.",
    )
    .argument("<directory>", "the data directory of a stopped node")
    .option("--to <file>", "write a copy there")
    .option("--json", "print JSON")
    .addHelpText(
      "after",
      exampleText([
        "kqueuey recover /var/lib/kqueuey",
        "kqueuey recover /var/lib/kqueuey --to saved.kq",
        "kqueuey restore saved.kq --config /etc/kqueuey.yaml",
      ]),
    )
    .action((directory: string, options: Options) => recover(context, directory, options));
}

async function recover(context: CliContext, directory: string, options: Options): Promise<void> {
  const { node, queues, salvage } = await inspect(context, directory);
  const { term, index } = salvage.last;
  const writtenAtMs = await lastWriteOf(salvage);
  const writtenAt = writtenAtMs === undefined ? undefined : formatTime(writtenAtMs);
  const messages = queues.reduce((sum, queue) => sum + queue.messages, 0);
  const damaged = queues.reduce((sum, queue) => sum + queue.damaged, 0);
  const lines = [
    `node ${node}: term ${term}, entry ${formatCount(index)}${writtenAt === undefined ? "" : `, written ${writtenAt}`}`,
    `${formatMessages(messages)} in ${countOf(queues.length, "queue")}`,
  ];
  if (damaged > 0) lines.push(`${formatMessages(damaged)} of them can't be read any more`);
  const { to, json } = options;
  if (to === undefined) lines.push(...COMPARE);
  else {
    const progress = new CopyProgress(context, "copied", json);
    const source = whileWanted(salvageCopy(salvage), context.signal);
    const head = await saveCopy(source, to, progress).finally(() => progress.end());
    lines.push(`copied ${describeHead(head)} to ${to}`, ...AFTERWARDS);
  }
  const about = { directory, node, term, entry: index, writtenAt, messages, damaged, queues };
  const file = to === undefined ? {} : { file: to };
  print(context, { json }, { json: { ...about, ...file }, text: `${lines.join("\n")}\n` });
}

async function inspect(context: CliContext, directory: string) {
  if (!isDataDirectory(directory)) {
    const text = `${directory} is no data directory of a node: give its --storage-directory`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const found = await readDirectory(context, directory, "read");
  if (found.kind === "read") return found;
  const problem = found.kind === "refused" ? refusalText(found.refusal) : found.failure.message;
  const text = `${directory} can't be read: ${problem}; take another node's, or the newest backup`;
  throw new KQueueyError("CONFIG_INVALID", text);
}

const COMPARE = [
  "Look at every node that is left, and take the one with the highest term, then entry: `--to FILE` saves what it has.",
];

const AFTERWARDS = [
  "Messages that only the lost nodes had are not in it. Make a new cluster of it: kqueuey restore --help",
];
