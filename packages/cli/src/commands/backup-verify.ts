/** `kqueuey verify`: checks backups or a stopped node's data directory for corruption. */
import { KQueueyError } from "@kqueuey/contract";
import { type BackupStore, checkPlace } from "@kqueuey/server";
import type { Command } from "commander";
import { CopyProgress } from "../backups/copy-progress.ts";
import { isDataDirectory, verifyDirectory } from "../backups/directory.ts";
import { addPlaceOptions, type PlaceOptions, placeOf } from "../backups/place.ts";
import { openFile, readWhole, whileWanted } from "../backups/whole-file.ts";
import { countOf, describeHead, headToJson } from "../backups/words.ts";
import { exampleText, Finished, print } from "../cluster-command.ts";
import type { CliContext } from "../context.ts";
import { EXIT_CODE } from "../exit-code.ts";

interface Options extends PlaceOptions {
  readonly json: boolean | undefined;
}

export function addVerify(program: Command, context: CliContext): void {
  const command = program
    .command("verify")
    .summary("check backups or a stopped node's data directory for corruption")
    .description(
      "Reads all data and reports any corruption: the chunks of backups, or the write-ahead log, " +
        "queues and messages of a stopped node. Nothing is modified.",
    )
    .argument(
      "<location>",
      "a backup file, a repository (a folder or s3://bucket/prefix), or a data directory",
    )
    .option("--json", "print JSON")
    .addHelpText(
      "after",
      exampleText([
        "kqueuey verify today.kq",
        "kqueuey verify /mnt/backups/",
        "kqueuey verify /var/lib/kqueuey",
      ]),
    );
  addPlaceOptions(command).action(async (path: string, options: Options) => {
    if (isDataDirectory(path)) {
      await verifyDirectory(context, path, options);
      return;
    }
    const repository = await placeOf(context, path, options);
    if (repository !== undefined) {
      await verifyPlace(context, repository, options);
      return;
    }
    const progress = new CopyProgress(context, "checked", options.json);
    const source = whileWanted(openFile(path), context.signal);
    const head = await readWhole(source, progress).finally(() => progress.end());
    const text = `${path} is intact: ${describeHead(head)}\n`;
    print(context, options, { json: headToJson(head), text });
  });
}

async function verifyPlace(
  context: CliContext,
  repository: BackupStore,
  options: Options,
): Promise<void> {
  const progress = new CopyProgress(context, "checked", options.json);
  const { whole, damaged, pieces } = await checkPlace(repository, (bytes, all) => {
    if (context.signal.aborted) throw new KQueueyError("CANCELLED", "interrupted");
    progress.show(bytes, all);
  }).finally(() => progress.end());
  const ids = whole.map(({ id }) => id);
  const lines = [`${repository.where}: ${countOf(whole.length, "backup")} intact`];
  if (damaged.length > 0) {
    lines.push(`${countOf(damaged.length, "backup")} cannot be restored: ${damaged.join(", ")}`);
    for (const chunk of pieces) lines.push(`  corrupt or missing: pieces/${chunk}`);
    lines.push(
      "Delete the corrupt files. The next `kqueuey backup` rewrites those that it still needs.",
    );
  }
  print(context, options, {
    json: { whole: ids, damaged, damagedPieces: pieces },
    text: `${lines.join("\n")}\n`,
  });
  if (damaged.length > 0) throw new Finished(EXIT_CODE.usage);
}
