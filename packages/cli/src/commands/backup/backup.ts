/** `kqueuey backup`: backs up a running cluster to a single file or to a repository of incremental backups. */
import { constants, setPriority } from "node:os";
import { resolve } from "node:path";
import { KQueueyError } from "@kqueuey/contract";
import {
  type BackupStore,
  backUpTo,
  type PruneResult,
  pruneBackups,
  type RetentionRule,
} from "@kqueuey/server";
import type { Command } from "commander";
import { InvalidArgumentError } from "commander";
import { parseDuration } from "../../args/values.ts";
import { saveBackupFile } from "../../backups/backup-file.ts";
import { BackupSource } from "../../backups/backup-source.ts";
import {
  describeHead,
  describeSummary,
  formatMib,
  headToJson,
  pluralize,
} from "../../backups/format.ts";
import {
  addRepositoryOptions,
  openRepository,
  type RepositoryOptions,
} from "../../backups/repository.ts";
import { TransferProgress } from "../../backups/transfer-progress.ts";
import { addClusterOptions, type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";

interface Options extends ClusterOptions, RepositoryOptions {
  readonly retain?: RetentionRule;
}

/** Registers `kqueuey backup`. */
export function addBackup(program: Command, context: CliContext): void {
  const command = program
    .command("backup")
    .summary("back up a running cluster to a file, a folder or an S3 bucket")
    .description(
      "Takes a consistent point-in-time backup of queues, messages, leases and delays. It includes " +
        "every write acknowledged before the command started. A follower serves the backup if one is " +
        "available. A folder or an S3 bucket is a repository of incremental backups: each one stores " +
        "only new data.",
    )
    .argument(
      "<location>",
      "a file, replaced once the backup is complete; a folder, such as backups/; or s3://bucket/prefix",
    )
    .option(
      "--retain <rule>",
      "in a repository, keep only this many backups of the cluster (24) or those of this period (30d)",
      parseRetain,
    );
  addRepositoryOptions(command);
  addClusterOptions(command, [
    "kqueuey backup /mnt/backups/ --retain 48",
    "kqueuey backup s3://company-backups/queues --retain 30d",
    "kqueuey backup orders-$(date +%F).kq --endpoint https://10.0.0.1:9324",
  ]).action(async (path: string, options: Options) => {
    lowerPriority();
    const repository = await openRepository(context, path, options);
    if (repository !== undefined) await backUpToRepository(context, repository, options);
    else if (options.retain === undefined) await backUpToFile(context, path, options);
    else {
      const text = `--retain requires a backup repository, such as the folder ${path}/`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
  });
}

/** Lowers this process's CPU priority, so that a node on the same machine is not slowed down. */
function lowerPriority(): void {
  try {
    setPriority(constants.priority.PRIORITY_BELOW_NORMAL);
  } catch {
    // The host does not allow it. The backup works regardless.
  }
}

/** Parses `--retain`: a number of backups (`24`) or a maximum age (`30d`). */
function parseRetain(text: string): RetentionRule {
  if (/^[1-9]\d{0,5}$/.test(text)) return { count: Number(text) };
  if (/^\d/.test(text) && /[a-z]$/.test(text)) return { ageMs: parseDuration(text) };
  throw new InvalidArgumentError(
    "It must be a number of backups, such as 24, or an age, such as 30d.",
  );
}

async function backUpToFile(context: CliContext, file: string, options: Options): Promise<void> {
  const cluster = new BackupSource(context, options);
  const progress = new TransferProgress(context, "copied", options.json);
  const { head, node } = await cluster
    .withStream(async ({ node, source }) => ({
      node,
      head: await saveBackupFile(source, file, progress),
    }))
    .finally(() => progress.end());
  await cluster.recordBackup(resolve(file), head.madeAtMs);
  const json = { ...headToJson(head), file, node };
  print(context, options, { json, text: `copied ${describeHead(head)} to ${file}\n` });
}

async function backUpToRepository(
  context: CliContext,
  repository: BackupStore,
  options: Options,
): Promise<void> {
  const cluster = new BackupSource(context, options);
  const clusterId = await cluster.clusterId();
  const progress = new TransferProgress(context, "copied", options.json);
  const summary = await backUpTo(repository, {
    clusterId,
    withSource: (run, preferred) => cluster.withStream(run, preferred),
    signal: context.signal,
    progress: (bytes, all) => progress.show(bytes, all),
  }).finally(() => progress.end());
  await cluster.recordBackup(repository.where, Date.parse(summary.madeAt));
  const { retain } = options;
  const removed =
    retain === undefined ? undefined : await pruneBackups(repository, retain, summary);
  const summaryLine = `backup ${summary.id}: ${describeSummary(summary)}\n`;
  const text = `${summaryLine}${removed === undefined ? "" : describeRemoval(removed)}`;
  const json = {
    ...summary,
    place: repository.where,
    ...(removed === undefined ? {} : { removed }),
  };
  print(context, options, { json, text });
}

function describeRemoval({ backups, pieces, bytes, isPartial }: PruneResult): string {
  if (backups.length === 0 && pieces === 0) return "";
  const later = isPartial
    ? "; their space will be freed later because another backup is running"
    : "";
  const freed = isPartial ? "" : `, freed ${formatMib(bytes)}`;
  return `removed ${pluralize(backups.length, "older backup")}${freed}${later}\n`;
}
