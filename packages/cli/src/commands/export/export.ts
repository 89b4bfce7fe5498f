/** `kqueuey export`: prints the queues, schedules and topics of a cluster as the file that `kqueuey apply` reads. */
import { DECLARATIONS_BYTES_MAX } from "@kqueuey/server";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { escapeControls, formatBytes } from "../../render/table.ts";
import { readInventory } from "../apply/inventory.ts";
import { exportedFileOf } from "./exported-file.ts";
import { formatYaml } from "./yaml-text.ts";

/** Registers `kqueuey export`. */
export function addExport(parent: Command, context: CliContext): void {
  const command = parent
    .command("export")
    .summary("print the queues, schedules and topics as a YAML file")
    .description(
      "Prints the queues, schedules and topics that your access key can see, as the file that `kqueuey apply` " +
        "reads. The file has no default values, messages or access keys. A warning names anything else that it " +
        "cannot express, such as tags and access policies.",
    );
  addClusterOptions(command, [
    "kqueuey export > queues.yaml",
    "kqueuey export --context production | kqueuey apply - --context staging",
  ]).action((options: ClusterOptions) => exportFile(context, options));
}

async function exportFile(context: CliContext, options: ClusterOptions): Promise<void> {
  const inventory = await withClient(context, options, (client) =>
    readInventory({ client, signal: context.signal }),
  );
  const { content, omitted } = exportedFileOf(inventory);
  const warnings = omitted.map((each) => `this file leaves out ${escapeControls(each)}`);
  // `apply --prune` takes a heading without entries for a sign of an incomplete file.
  const yaml = formatYaml(content).replace(/^queues:\n(?! )/, "queues: {}\n");
  const text = warnings.map((warning) => `# ${warning}\n`).join("") + yaml;
  if (Buffer.byteLength(text) > DECLARATIONS_BYTES_MAX)
    warnings.push(
      `kqueuey apply reads at most ${formatBytes(DECLARATIONS_BYTES_MAX)}: split this file`,
    );
  // `apply` also reads the JSON form, and ignores a key that starts with `x-`.
  print(context, options, { json: { ...content, "x-omitted": omitted }, text });
  if (options.json !== true) for (const warning of warnings) context.err(`warning: ${warning}\n`);
}
