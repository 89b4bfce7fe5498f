/** `kqueuey restore`: initialises the data directory of a new cluster's node from a backup. */
import { KQueueyError } from "@kqueuey/contract";
import { findBackup, loadConfig, readBackup, restoreBackup } from "@kqueuey/server";
import { type Command, Option } from "commander";
import { CopyProgress } from "../backups/copy-progress.ts";
import { addPlaceOptions, type PlaceOptions, placeOf } from "../backups/place.ts";
import { openFile, whileWanted } from "../backups/whole-file.ts";
import { describeHead, headToJson } from "../backups/words.ts";
import { exampleText, print } from "../cluster-command.ts";
import type { CliContext } from "../context.ts";
import { readText } from "../input/text-file.ts";

interface RestoreOptions extends PlaceOptions {
  readonly json: boolean | undefined;
  readonly at?: string;
  readonly config?: string;
  readonly clusterId?: string;
  readonly nodeId?: string;
  readonly peers?: string;
  readonly storageDirectory?: string;
}

export function addRestore(program: Command, context: CliContext): void {
  const command = program
    .command("restore")
    .summary("make a node of a new cluster from a copy")
    .description(
      "Fills the empty directory of one node. Do so for every node of the new cluster, from the same " +
        "copy and with the configuration that the node will have, then start them all. There may be more " +
        "or fewer nodes than in the cluster that was copied. Fencing tokens go on above those given so far.",
    )
    .argument("<place>", "a copy, or a folder or s3://bucket/prefix of backups")
    .option("--at <id>", "which of many backups, by the beginning of its id; the newest by default")
    .addOption(new Option("-c, --config <path>", "the node's YAML file (KQUEUEY_CONFIG)"))
    .option("--cluster-id <text>", "names the new cluster")
    .option("--node-id <number>", "this node's number")
    .option("--peers <list>", "all nodes of the new cluster")
    .option("--storage-directory <path>", "the node's directory")
    .option("--json", "print JSON")
    .addHelpText(
      "after",
      exampleText([
        "kqueuey restore /mnt/backups/ --config /etc/kqueuey.yaml",
        "kqueuey restore /mnt/backups/ --at 2026-01-31T12 --config /etc/kqueuey.yaml",
        "kqueuey restore today.kq --storage-directory ./data",
      ]),
    );
  addPlaceOptions(command).action(async (path: string, options: RestoreOptions) => {
    const { json, at, s3Endpoint: _, ...flags } = options;
    const { config } = loadConfig({ flags, env: context.env, readFile: readText });
    const { source, id } = await openCopy(context, path, options);
    const progress = new CopyProgress(context, "restored", json);
    const wanted = whileWanted(source, context.signal);
    const head = await restoreBackup(wanted, config, (bytes, { bytes: all }) =>
      progress.show(bytes, all),
    ).finally(() => progress.end());
    const where = config.storageDirectory;
    const from = id === undefined ? "" : `backup ${id}, `;
    const text = `made ${where} for node ${config.nodeId}: ${from}${describeHead(head)}\n`;
    const about = { ...headToJson(head), directory: where, ...(id === undefined ? {} : { id }) };
    print(context, { json }, { json: about, text });
  });
}

async function openCopy(
  context: CliContext,
  path: string,
  options: RestoreOptions,
): Promise<{ readonly source: AsyncIterable<Uint8Array>; readonly id?: string }> {
  const { at } = options;
  const place = await placeOf(context, path, options);
  if (place !== undefined) {
    const { id } = await findBackup(place, at);
    return { source: readBackup(place, id), id };
  }
  if (at === undefined) return { source: openFile(path) };
  throw new KQueueyError(
    "INVALID_ARGUMENT",
    `${path} is a single copy: --at is for a place of many`,
  );
}
