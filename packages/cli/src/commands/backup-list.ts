/** `kqueuey backups`: lists the backups in a repository. */
import { KQueueyError } from "@kqueuey/contract";
import { type BackupSummary, listBackups } from "@kqueuey/server";
import type { Command } from "commander";
import { addPlaceOptions, type PlaceOptions, placeOf } from "../backups/place.ts";
import { toMib } from "../backups/words.ts";
import { exampleText, print } from "../cluster-command.ts";
import type { CliContext } from "../context.ts";
import { formatCount, renderTable } from "../render/table.ts";

export function addBackups(program: Command, context: CliContext): void {
  const command = program
    .command("backups")
    .summary("list the backups in a folder or a bucket")
    .description(
      "Lists backups, oldest first: when each was made and of which cluster, how many messages it has, how " +
        "large they are, and how much of that was new in the place.",
    )
    .argument("<place>", "a folder or s3://bucket/prefix that `kqueuey backup` writes to")
    .option("--json", "print JSON")
    .addHelpText("after", exampleText(["kqueuey backups /mnt/backups/"]));
  addPlaceOptions(command).action(
    async (path: string, options: PlaceOptions & { readonly json: boolean | undefined }) => {
      const place = await placeOf(context, path, options);
      if (place === undefined) {
        const text = `${path} is no folder of backups; kqueuey verify checks a single file`;
        throw new KQueueyError("INVALID_ARGUMENT", text);
      }
      const backups = await listBackups(place);
      const text = backups.length === 0 ? `${path} holds no backup yet\n` : renderBackups(backups);
      print(context, options, { json: { backups }, text });
    },
  );
}

function renderBackups(backups: readonly BackupSummary[]): string {
  return renderTable(
    [
      { title: "backup" },
      { title: "made" },
      { title: "cluster" },
      { title: "queues", align: "right" },
      { title: "messages", align: "right" },
      { title: "size", align: "right" },
      { title: "added", align: "right" },
    ],
    backups.map(({ id, madeAt, clusterId, queues, messages, bytes, addedBytes }) => [
      id,
      madeAt.slice(0, 19).replace("T", " "),
      clusterId,
      formatCount(queues),
      formatCount(messages),
      toMib(bytes),
      toMib(addedBytes),
    ]),
  );
}
