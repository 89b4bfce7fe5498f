/** `kqueuey recover`: disaster recovery. Exports a stopped node's data as a backup after quorum is permanently lost. */
import { KQueueyError } from "@kqueuey/contract";
import { lastWriteOf, rejectionText, salvageBackup } from "@kqueuey/server";
import type { Command } from "commander";
import { abortable, saveBackupFile } from "../../backups/backup-file.ts";
import { isDataDirectory, readDataDirectory } from "../../backups/data-directory.ts";
import { describeHead, pluralize } from "../../backups/format.ts";
import { TransferProgress } from "../../backups/transfer-progress.ts";
import { exampleText, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { formatCount, formatMessages, formatTime } from "../../render/table.ts";

interface Options {
  readonly json: boolean | undefined;
  readonly to?: string;
}

/** Registers `kqueuey recover`. */
export function addRecover(program: Command, context: CliContext): void {
  program
    .command("recover")
    .summary("export a stopped node's data after a permanent loss of quorum")
    .description(
      "Disaster recovery for a cluster that has permanently lost its quorum. Without --to, prints " +
        "the node's last log position: run it on every surviving node and choose the one with the " +
        "highest term, then the highest entry. With --to, writes all of the node's data to a backup " +
        "file for `kqueuey restore`. The data directory is not modified.",
    )
    .argument("<directory>", "the data directory of a stopped node")
    .option("--to <file>", "write a backup to this file")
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
  const { node, queues, salvage } = await readOrThrow(context, directory);
  const { term, index } = salvage.last;
  const writtenAtMs = await lastWriteOf(salvage);
  const writtenAt = writtenAtMs === undefined ? undefined : formatTime(writtenAtMs);
  const messages = queues.reduce((sum, queue) => sum + queue.messages, 0);
  const damaged = queues.reduce((sum, queue) => sum + queue.damaged, 0);
  const groups = salvage.groups.slice(1).map((id) => {
    const last = salvage.lastOf(id);
    return { id, term: last.term, entry: last.index };
  });
  const lines = [
    `node ${node}: term ${term}, entry ${formatCount(index)}${writtenAt === undefined ? "" : `, written ${writtenAt}`}`,
    ...groups.map(
      (each) => `data group ${each.id}: term ${each.term}, entry ${formatCount(each.entry)}`,
    ),
    `${formatMessages(messages)} in ${pluralize(queues.length, "queue")}`,
  ];
  if (damaged > 0)
    lines.push(`${formatMessages(damaged)} of them cannot be read because of corruption`);
  const { to, json } = options;
  if (to === undefined) lines.push(...COMPARE_ADVICE);
  else {
    const progress = new TransferProgress(context, "copied", json);
    const source = abortable(salvageBackup(salvage), context.signal);
    const head = await saveBackupFile(source, to, progress).finally(() => progress.end());
    lines.push(`copied ${describeHead(head)} to ${to}`, ...RESTORE_ADVICE);
  }
  const summary = { directory, node, term, entry: index, writtenAt, messages, damaged, queues };
  const file = to === undefined ? {} : { file: to };
  print(
    context,
    { json },
    {
      json: { ...summary, ...(groups.length > 0 && { groups }), ...file },
      text: `${lines.join("\n")}\n`,
    },
  );
}

async function readOrThrow(context: CliContext, directory: string) {
  if (!isDataDirectory(directory)) {
    const text = `${directory} is not a data directory: pass the node's --storage-directory`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const result = await readDataDirectory(context, directory, "read");
  if (result.kind === "read") {
    const why = result.salvage.whyUnusable();
    if (why === undefined) return result;
    const text = `a cluster cannot be rebuilt from ${directory}: ${why}; use another node's directory or the latest backup`;
    throw new KQueueyError("CONFIG_INVALID", text);
  }
  const problem =
    result.kind === "refused" ? rejectionText(result.rejection) : result.failure.message;
  const text = `${directory} cannot be read: ${problem}; use another node's directory or the latest backup`;
  throw new KQueueyError("CONFIG_INVALID", text);
}

const COMPARE_ADVICE = [
  "Run this on every surviving node and choose the one with the highest term, then entry. `--to FILE` exports its data.",
];

const RESTORE_ADVICE = [
  "Messages that only the lost nodes had are not included. To create a new cluster from it: kqueuey restore --help",
];
