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
    .summary("check copies, or the data directory of a stopped node")
    .description(
      "Reads everything and says what is wrong: the pieces of copies that `kqueuey backup` made, or the log, the " +
        "queues and every message of a node that does not run. Changes nothing.",
    )
    .argument("<place>", "a copy, a folder or s3://bucket/prefix of backups, or a data directory")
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
    const place = await placeOf(context, path, options);
    if (place !== undefined) {
      await verifyPlace(context, place, options);
      return;
    }
    const progress = new CopyProgress(context, "checked", options.json);
    const source = whileWanted(openFile(path), context.signal);
    const head = await readWhole(source, progress).finally(() => progress.end());
    const text = `${path} is whole: ${describeHead(head)}\n`;
    print(context, options, { json: headToJson(head), text });
  });
}

async function verifyPlace(
  context: CliContext,
  place: BackupStore,
  options: Options,
): Promise<void> {
  const progress = new CopyProgress(context, "checked", options.json);
  const { whole, damaged, pieces } = await checkPlace(place, (bytes, all) => {
    if (context.signal.aborted) throw new KQueueyError("CANCELLED", "interrupted");
    progress.show(bytes, all);
  }).finally(() => progress.end());
  const ids = whole.map(({ id }) => id);
  const lines = [`${place.where}: ${countOf(whole.length, "backup")} whole`];
  if (damaged.length > 0) {
    lines.push(`${countOf(damaged.length, "backup")} can't be restored: ${damaged.join(", ")}`);
    for (const piece of pieces) lines.push(`  damaged or missing: pieces/${piece}`);
    lines.push(
      "Remove the damaged files, and the next `kqueuey backup` writes anew what it needs of them.",
    );
  }
  print(context, options, {
    json: { whole: ids, damaged, damagedPieces: pieces },
    text: `${lines.join("\n")}\n`,
  });
  if (damaged.length > 0) throw new Finished(EXIT_CODE.usage);
}
