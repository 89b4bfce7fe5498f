/** `kqueuey recover`: disaster recovery. Exports the data of stopped nodes after a permanent loss of quorum. */
import { KQueueyError } from "@kqueuey/contract";
import {
  lastWriteOf,
  rejectionText,
  type Salvage,
  salvageBackup,
  sumPartitions,
} from "@kqueuey/server";
import { type Command, Option } from "commander";
import { countParser } from "../../args/values.ts";
import { abortable, saveBackupFile } from "../../backups/backup-file.ts";
import { isDataDirectory, readDataDirectory } from "../../backups/data-directory.ts";
import { describeHead } from "../../backups/format.ts";
import { type Omission, omissionsOf } from "../../backups/omissions.ts";
import { describeParentsAtRisk } from "../../backups/parents-at-risk.ts";
import { describeContents } from "../../backups/stored-contents.ts";
import { TransferProgress } from "../../backups/transfer-progress.ts";
import { addClusterOptions, announceTarget, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { formatCount, formatMessages, formatTime } from "../../render/table.ts";
import { describeQueues, type RecoverGroupOptions, recoverGroup } from "./recover-group.ts";

interface Options extends RecoverGroupOptions {
  readonly group?: number;
  readonly to?: string;
}

/** Registers `kqueuey recover`. */
export function addRecover(program: Command, context: CliContext): void {
  const command = program
    .command("recover")
    .summary("recover a data group or the whole cluster after a permanent loss of quorum")
    .description(
      "With --group, recovers one data group that has permanently lost its quorum, while the cluster " +
        "keeps running. Without --from or --empty, it only prints what would be lost.\n\n" +
        "With a directory, recovers a cluster that has permanently lost its quorum. Without --to, prints " +
        "the node's last log position: run it on every surviving node and choose the one with the " +
        "highest term, then the highest entry. With --to, writes all of the node's data to a backup " +
        "file for `kqueuey restore`. If no node has every data group, pass several directories, and the " +
        "most advanced replica of each group is used. The directories are not modified.",
    )
    .argument("[directories...]", "the data directories of stopped nodes")
    .option("--to <file>", "write a backup to this file")
    .addOption(
      new Option("--group <id>", "the data group to recover in the running cluster")
        .argParser(countParser(0, 65_535))
        .conflicts("to"),
    )
    .addOption(
      new Option("--from <node>", "continue from this node's replica, and lose what it lacks")
        .argParser(countParser(1, 65_535))
        .conflicts("empty"),
    )
    .option(
      "--empty",
      "if a data group has no replica left, recreate its queues without their messages",
    );
  addClusterOptions(command, [
    "kqueuey recover --group 4",
    "kqueuey recover --group 4 --from 2",
    "kqueuey recover /var/lib/kqueuey",
    "kqueuey recover /var/lib/kqueuey --to saved.kq",
    "kqueuey recover node-1 node-4 node-5 --to saved.kq",
    "kqueuey restore saved.kq --config /etc/kqueuey.yaml",
  ]).action((directories: readonly string[], options: Options) => {
    const { group, from } = options;
    if (group !== undefined && directories.length === 0) {
      announceTarget(context, options, "change");
      return recoverGroup(context, group, options);
    }
    if (directories.length > 0 && (group ?? from) === undefined)
      return recover(context, directories, options);
    const text = "pass either the data directories of stopped nodes, or --group and its options";
    throw new KQueueyError("INVALID_ARGUMENT", text);
  });
}

async function recover(
  context: CliContext,
  directories: readonly string[],
  options: Options,
): Promise<void> {
  const salvage = await readAll(context, directories, options);
  const { missing } = salvage;
  const queues = sumPartitions(salvage.queues);
  const node = salvage.node;
  const isCombined = directories.length > 1;
  const { term, index } = salvage.last;
  const writtenAtMs = await lastWriteOf(salvage);
  const writtenAt = writtenAtMs === undefined ? undefined : formatTime(writtenAtMs);
  const messages = queues.reduce((sum, queue) => sum + queue.messages, 0);
  const damaged = queues.reduce((sum, queue) => sum + queue.damaged, 0);
  const groups = salvage.groups
    .slice(1)
    .filter((id) => !missing.includes(id))
    .map((id) => {
      const last = salvage.lastOf(id);
      return { id, term: last.term, entry: last.index, node: salvage.nodeOf(id) };
    });
  const emptied = missing.map((id) => ({ id, queues: [...new Set(salvage.queueNamesOf(id))] }));
  const omitted = omissionsOf(salvage);
  const { parentsAtRisk } = salvage;
  const waitingParents = parentsAtRisk.count === 0 ? undefined : parentsAtRisk;
  const lines = [
    `node ${node}: term ${term}, entry ${formatCount(index)}${writtenAt === undefined ? "" : `, written ${writtenAt}`}`,
    ...groups.map(
      (each) =>
        `data group ${each.id}: term ${each.term}, entry ${formatCount(each.entry)}${isCombined ? `, from node ${each.node}` : ""}`,
    ),
    ...emptied.map(
      ({ id, queues: names }) =>
        `data group ${id}: no replica, so all its messages are lost in ${describeQueues(names)}`,
    ),
    describeContents(queues),
  ];
  if (damaged > 0)
    lines.push(`${formatMessages(damaged)} of them cannot be read because of corruption`);
  lines.push(...omitted.map(describeOmission), ...describeParentsAtRisk(waitingParents));
  const { to, json } = options;
  if (to === undefined) lines.push(isCombined ? "`--to FILE` exports this data." : COMPARE_ADVICE);
  else lines.push(...(await exportTo(context, salvage, { to, json })));
  const [directory] = directories;
  const summary = { directory, node, term, entry: index, writtenAt, messages, damaged, queues };
  const file = to === undefined ? {} : { file: to };
  print(
    context,
    { json },
    {
      json: {
        ...summary,
        ...(groups.length > 0 && { groups }),
        ...(emptied.length > 0 && { emptied }),
        ...(omitted.length > 0 && { omitted }),
        waitingParents,
        ...file,
      },
      text: `${lines.join("\n")}\n`,
    },
  );
  if (to !== undefined && (damaged > 0 || omitted.length > 0))
    throw new CommandExit(EXIT_CODE.refused);
}

/** Writes the backup file, and returns the lines that report it. */
async function exportTo(
  context: CliContext,
  salvage: Salvage,
  { to, json }: { readonly to: string; readonly json: boolean | undefined },
): Promise<readonly string[]> {
  const progress = new TransferProgress(context, "copied", json);
  const source = abortable(salvageBackup(salvage), context.signal);
  const head = await saveBackupFile(source, to, progress).finally(() => progress.end());
  const { keptUndamaged, damage } = head;
  const kept =
    keptUndamaged === undefined ? [] : [`kept the earlier undamaged backup ${keptUndamaged}`];
  if (damage.problem !== undefined) {
    const problem = `${to} was written, but this release cannot restore it: ${damage.problem}`;
    const advice = "keep the directories, and use another node's directory or the latest backup";
    throw new KQueueyError("CONFIG_INVALID", [problem, ...kept, advice].join("; "));
  }
  return [`copied ${describeHead(head)} to ${to}`, ...kept, ...RESTORE_ADVICE];
}

function describeOmission({ group, problem, firstEntry, lastEntry, queues }: Omission): string {
  const entries =
    firstEntry === lastEntry ? `entry ${firstEntry}` : `entries ${firstEntry} to ${lastEntry}`;
  const subject =
    group === 0 ? "the cluster's metadata and the queues of group 0" : describeQueues(queues);
  return `${problem}\n  missing: the sends, acknowledgements and other changes of ${entries}, for ${subject}`;
}

async function readAll(
  context: CliContext,
  directories: readonly string[],
  { empty }: Options,
): Promise<Salvage> {
  const read: Salvage[] = [];
  for (const directory of directories) read.push(await readOrThrow(context, directory));
  const salvage = read.reduce((all, next) => all.with(next));
  const why = salvage.whyUnusable({ acceptsMissing: empty === true });
  if (why === undefined) return salvage;
  const advice =
    salvage.missing.some((group) => group !== 0) && empty !== true
      ? "pass the directories of more nodes in the same command, restore the latest backup, or add --empty to lose the messages of those groups"
      : "use another node's directory or the latest backup";
  const text = `a cluster cannot be rebuilt from ${directories.join(", ")}: ${why}; ${advice}`;
  throw new KQueueyError("CONFIG_INVALID", text);
}

async function readOrThrow(context: CliContext, directory: string): Promise<Salvage> {
  if (!isDataDirectory(directory)) {
    const text = `${directory} is not a data directory: pass the node's --storage-directory`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const result = await readDataDirectory(context, directory, "salvage");
  if (result.kind === "read") {
    if (result.identityProblem !== undefined)
      context.err(`kqueuey: ${directory}: ${result.identityProblem}, which affects no message\n`);
    return result.salvage;
  }
  const problem =
    result.kind === "refused" ? rejectionText(result.rejection) : result.failure.message;
  const text = `${directory} cannot be read: ${problem}; use another node's directory or the latest backup`;
  throw new KQueueyError("CONFIG_INVALID", text);
}

const COMPARE_ADVICE =
  "Run this on every surviving node and choose the one with the highest term, then entry. `--to FILE` exports its data.";

const RESTORE_ADVICE = [
  "Messages that only the lost nodes had are not included. To create a new cluster from it: kqueuey restore --help",
];
