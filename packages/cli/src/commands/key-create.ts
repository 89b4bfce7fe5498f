/** `kqueuey key create`: creates an access key with rights and limits. */
import type { Command } from "commander";
import { addClusterOptions, type ClusterOptions, print } from "../cluster-command.ts";
import type { CliContext } from "../context.ts";
import { countParser, parseSize } from "../values.ts";
import { askAccess } from "./key-call.ts";
import { renderNewKey } from "./key-text.ts";

interface Options extends ClusterOptions {
  readonly allow: readonly string[];
  readonly callsPerSecond?: number;
  readonly bytesPerSecond?: number;
  readonly connections?: number;
  readonly queues?: number;
}

export function addKeyCreate(parent: Command, context: CliContext): void {
  const command = parent
    .command("create")
    .summary("make an access key, and show its secret once")
    .description(
      "Makes an access key that is good on every node at once. Its rights are actions, each alone or with a\n" +
        "queue's name or pattern:\n\n" +
        "  send     put messages into a queue\n" +
        "  receive  take them out, delete them, keep them longer\n" +
        "  manage   create, change, purge, redrive and delete a queue\n" +
        "  watch    see a queue and what it holds, without its messages; alone also /metrics\n" +
        "  admin    nodes, access keys, backups, lost messages\n" +
        "  all      everything",
    )
    .argument("<name>", "3 to 128 letters, digits and _")
    .requiredOption("--allow <rights>", "what it may do, with commas between", collectRights)
    .option("--calls-per-second <number>", "the most calls, on each node", countParser(1, 1e9))
    .option("--bytes-per-second <size>", "the most bytes of messages sent, on each node", parseSize)
    .option("--connections <number>", "the most open at once, on each node", countParser(1, 1e6))
    .option(
      "--queues <number>",
      "it makes no more while there are as many that it may manage",
      countParser(1, 1e6),
    );
  addClusterOptions(command, [
    'kqueuey key create shop --allow "send:orders-*"',
    'kqueuey key create worker --allow "receive:orders-*,send:done"',
    'kqueuey key create imports --allow "send:imports" --calls-per-second 50 --bytes-per-second 1MiB',
    'kqueuey key create team --allow "manage:team-*" --queues 20 --connections 100',
    "kqueuey key create prometheus --allow watch --json",
  ]).action(async (id: string, options: Options) => {
    const { allow, callsPerSecond, bytesPerSecond, connections, queues } = options;
    const given = Object.entries({ callsPerSecond, bytesPerSecond, connections, queues }).filter(
      ([, limit]) => limit !== undefined,
    );
    const body = { id, allow, ...(given.length > 0 ? { limits: Object.fromEntries(given) } : {}) };
    const ifLost = `if \`kqueuey key show ${id}\` finds the key, \`kqueuey key rotate ${id}\` gives it a secret that you see`;
    const order = { method: "POST", path: "keys", body, ifLost } as const;
    const key = await askAccess(context, options, order);
    print(context, options, { json: key, text: renderNewKey(key) });
  });
}

function collectRights(text: string, previous: readonly string[] = []): readonly string[] {
  const rights = text.split(",").map((right) => right.trim());
  return [...previous, ...rights.filter((right) => right !== "")];
}
