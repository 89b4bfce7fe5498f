/** `kqueuey key set`: changes the rights and limits of an access key. */

import type { AccessKeyLimits } from "@kqueuey/client";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { OFF, type OrOff, orOff } from "../../args/values.ts";
import { adminFor } from "../../cluster/admin-command.ts";
import { addClusterOptions, type ClusterOptions } from "../../cluster/cluster-command.ts";
import { hasSameFields, printChange } from "../../cluster/unchanged.ts";
import type { CliContext } from "../../environment.ts";
import { collectRights, LIMIT_OPTIONS } from "./create.ts";
import { limitsOf } from "./format.ts";

const LIMIT_NAMES = ["callsPerSecond", "bytesPerSecond", "connections", "queues"] as const;

interface Options extends ClusterOptions, Partial<Record<keyof AccessKeyLimits, OrOff<number>>> {
  readonly allow?: readonly string[];
}

/** Registers `kqueuey key set`. */
export function addKeySet(parent: Command, context: CliContext): void {
  const command = parent
    .command("set")
    .summary("change an access key's rights or limits")
    .description(
      "Changes the rights or the given limits of an access key, also on open connections, which a new " +
        "connection limit does not close. The value off removes a limit. The key keeps its secret. " +
        "It cannot become an administrator's key. `kqueuey key create --help` lists the rights.",
    )
    .argument("<name>", "access key name")
    .option("--allow <rights>", "comma-separated rights, including those to keep", collectRights);
  for (const [flags, help, parse] of LIMIT_OPTIONS) command.option(flags, help, orOff(parse));
  addClusterOptions(command, [
    'kqueuey key set shop --allow "send:orders-*,publish:events"',
    "kqueuey key set shop --calls-per-second 100 --connections off",
  ]).action(async (id: string, options: Options) => {
    const { allow = [] } = options;
    const changesLimits = LIMIT_NAMES.some((name) => options[name] !== undefined);
    if (allow.length === 0 && (options.allow !== undefined || !changesLimits))
      throw new UsageError(
        "give at least one right with --allow, or only limits, such as --connections 100",
      );
    const admin = adminFor(context, options);
    const { signal } = context;
    const before = await admin.getKey(id, { signal });
    const limits = changesLimits ? mergeLimits(before.limits, options) : undefined;
    const key = await admin.updateKey(id, { allow, limits, signal });
    let text = `access key  ${id}\n`;
    if (allow.length > 0)
      text += `old rights  ${before.allow.join(", ")}\nnew rights  ${key.allow.join(", ")}\n`;
    if (changesLimits) text += `old limits  ${limitsOf(before)}\nnew limits  ${limitsOf(key)}\n`;
    const isSame = hasSameFields(before, key, ["allow", "limits"]);
    const unchanged = isSame && `access key ${id} already has these rights and limits\n`;
    printChange(context, options, { json: key, text, unchanged });
  });
}

function mergeLimits(current: AccessKeyLimits | undefined, options: Options): AccessKeyLimits {
  const limits: Record<string, number> = {};
  for (const name of LIMIT_NAMES) {
    const value = options[name] ?? current?.[name] ?? OFF;
    if (value !== OFF) limits[name] = value;
  }
  return limits;
}
