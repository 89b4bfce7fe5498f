/** `kqueuey key create`: creates an access key with rights and limits. */
import type { Command } from "commander";
import { countParser, parseDuration, parseSize } from "../../args/values.ts";
import { adminFor, withRecoveryAdvice } from "../../cluster/admin-command.ts";
import { addClusterOptions, type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { renderNewKey } from "./format.ts";

interface Options extends ClusterOptions {
  readonly allow: readonly string[];
  readonly expires?: number;
  readonly callsPerSecond?: number;
  readonly bytesPerSecond?: number;
  readonly connections?: number;
  readonly queues?: number;
}

type LimitOption = readonly [flags: string, help: string, parse: (text: string) => number];

/** The options that set the limits of an access key. */
export const LIMIT_OPTIONS: readonly LimitOption[] = [
  ["--calls-per-second <number>", "rate limit on calls, per node", countParser(1, 1e9)],
  ["--bytes-per-second <size>", "rate limit on sent message bytes, per node", parseSize],
  ["--connections <number>", "maximum number of open connections, per node", countParser(1, 1e6)],
  [
    "--queues <number>",
    "maximum number of queues and partitions, counting all that the key may manage",
    countParser(1, 1e6),
  ],
];

/** Registers `kqueuey key create`. */
export function addKeyCreate(parent: Command, context: CliContext): void {
  const command = parent
    .command("create")
    .summary("create an access key and print its secret once")
    .description(
      "Creates an access key that is valid on every node immediately. Each right is an action, " +
        "optionally\nfollowed by a colon and a queue name or pattern:\n\n  send     send messages\n  " +
        "receive  receive, acknowledge, extend and inspect messages\n  " +
        "inspect  read and search messages and see workers, but change nothing\n  " +
        "manage   create, change, purge, redrive " +
        "and delete queues\n  watch    read queue attributes and statistics, but no messages; without " +
        "a queue, also /metrics\n  metrics  read /metrics\n  backup   take backups\n  " +
        "admin    manage nodes, access keys, backups and lost messages\n  " +
        "all      everything\n\nThese actions take a topic name or pattern instead:\n\n  " +
        "publish        publish messages\n  subscribe      subscribe queues, and change the key's own " +
        "subscriptions\n  manage-topics  create, change and delete topics, and remove their subscriptions",
    )
    .argument("<name>", "3 to 128 letters, digits and _")
    .requiredOption("--allow <rights>", "comma-separated rights", collectRights)
    .option(
      "--expires <duration>",
      "lifetime of the key, such as 8h or 30d; not with admin or all",
      parseDuration,
    );
  for (const [flags, help, parse] of LIMIT_OPTIONS) command.option(flags, help, parse);
  addClusterOptions(command, [
    'kqueuey key create shop --allow "send:orders-*"',
    'kqueuey key create worker --allow "receive:orders-*,send:done"',
    'kqueuey key create imports --allow "send:imports" --calls-per-second 50 --bytes-per-second 1MiB',
    'kqueuey key create team --allow "manage:team-*" --queues 20 --connections 100',
    "kqueuey key create support --allow inspect,metrics --expires 8h",
    "kqueuey key create prometheus --allow metrics --json",
  ]).action(async (id: string, options: Options) => {
    const { allow, callsPerSecond, bytesPerSecond, connections, queues } = options;
    const limits = { callsPerSecond, bytesPerSecond, connections, queues };
    const advice = `if \`kqueuey key show ${id}\` finds the key, run \`kqueuey key rotate ${id}\` to get a new secret`;
    const call = adminFor(context, options).createKey(id, {
      allow,
      limits,
      expiresInMs: options.expires,
      signal: context.signal,
    });
    const key = await withRecoveryAdvice(context, options, advice, call);
    print(context, options, { json: key, text: renderNewKey(key) });
  });
}

/** Parses one `--allow`, which may be repeated. */
export function collectRights(text: string, previous: readonly string[] = []): readonly string[] {
  const rights = text.split(",").map((right) => right.trim());
  return [...previous, ...rights.filter((right) => right !== "")];
}
