/** `kqueuey key set`: replaces the rights of an access key. */
import type { Command } from "commander";
import { adminFor } from "../../cluster/admin-command.ts";
import { addClusterOptions, type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { collectRights } from "./create.ts";

interface Options extends ClusterOptions {
  readonly allow: readonly string[];
}

/** Registers `kqueuey key set`. */
export function addKeySet(parent: Command, context: CliContext): void {
  const command = parent
    .command("set")
    .summary("change an access key's rights")
    .description(
      "Replaces all rights of an access key, also on open connections. The key keeps its secret " +
        "and its limits. It cannot become an administrator's key. `kqueuey key create --help` lists the rights.",
    )
    .argument("<name>", "access key name")
    .requiredOption(
      "--allow <rights>",
      "comma-separated rights, including those to keep",
      collectRights,
    );
  addClusterOptions(command, [
    'kqueuey key set shop --allow "send:orders-*,publish:events"',
  ]).action(async (id: string, options: Options) => {
    const admin = adminFor(context, options);
    const { signal } = context;
    const before = await admin.getKey(id, { signal });
    const key = await admin.updateKey(id, { allow: options.allow, signal });
    const text = `access key  ${id}\nold rights  ${before.allow.join(", ")}\nnew rights  ${key.allow.join(", ")}\n`;
    print(context, options, { json: key, text });
  });
}
