/** `kqueuey dev`: runs a local development cluster. */
import { resolve } from "node:path";
import { readDeclarations } from "@kqueuey/server";
import { type Command, Option } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { countParser } from "../../args/values.ts";
import { exampleText, print } from "../../cluster/cluster-command.ts";
import { runDev } from "../../dev/launcher.ts";
import { withMembershipChanges } from "../../dev/members.ts";
import { addNode, killNode } from "../../dev/node-controls.ts";
import { type DevOptions, planDev } from "../../dev/plan.ts";
import { DEV_FOLDER } from "../../dev/state-file.ts";
import type { CliContext } from "../../environment.ts";

interface Options extends DevOptions {
  readonly fresh?: boolean;
  readonly watch?: boolean;
  readonly port?: number;
  readonly json?: boolean;
  readonly addNode?: boolean;
  readonly killNode?: number;
}

const PORT_MIN = 1;
const PORT_MAX = 65_000;
/** The options that apply only when the cluster starts. */
const START_OPTIONS = [
  "fresh",
  "port",
  "clientPortBase",
  "peerPortBase",
  "nodes",
  "edges",
  "logLevel",
  "declare",
  "watch",
];

const EXAMPLES = [
  "kqueuey dev",
  "kqueuey dev --nodes 1 --declare queues.yaml --watch",
  "kqueuey dev --fresh",
  "kqueuey dev --port 19324 --data-dir /tmp/other",
  "kqueuey dev --kill-node 2",
  "kqueuey dev --add-node",
];

/** Registers `kqueuey dev`. */
export function addDev(parent: Command, context: CliContext): void {
  const port = countParser(PORT_MIN, PORT_MAX);
  parent
    .command("dev")
    .summary("run a local three-node cluster for development")
    .description(
      "Runs a cluster on this machine, one process per node. Data, logs and dev.json, which lists " +
        "the running nodes, are kept under --data-dir. Ctrl-C stops all nodes; the next `kqueuey dev` " +
        "reuses the data.",
    )
    .option("--fresh", "delete the nodes' data before starting")
    .option("--declare <path>", "create the missing queues, schedules and topics of this YAML file")
    .option(
      "--watch",
      "also apply the changes of that file, now and after each edit; deletes nothing",
    )
    .option("--data-dir <path>", "directory for data, logs and dev.json", DEV_FOLDER)
    .addOption(
      new Option("--port <port>", "client port of node 1; its peer port is the next one")
        .argParser(port)
        .conflicts(["clientPortBase", "peerPortBase"]),
    )
    .option(
      "--client-port-base <port>",
      "client port of node 1; each further node adds 10",
      port,
      9_324,
    )
    .option(
      "--peer-port-base <port>",
      "peer port of node 1; each further node adds 10",
      port,
      9_325,
    )
    .option(
      "--nodes <count>",
      "number of nodes: 1 to 9; 1 is enough to develop an application",
      countParser(1, 9),
      3,
    )
    .option(
      "--edges <count>",
      "edge processes per node, as on a server with many cores; none by default",
      countParser(0, 64),
    )
    .addOption(
      new Option("--log-level <level>", "log level of the nodes")
        .choices(["error", "warn", "info", "debug"])
        .default("info"),
    )
    .addOption(
      new Option("--add-node", "add a node to the cluster that is already running").conflicts(
        START_OPTIONS,
      ),
    )
    .addOption(
      new Option("--kill-node <id>", "kill a node of the running cluster, as a crash would")
        .argParser(countParser(1, 65_535))
        .conflicts([...START_OPTIONS, "addNode"]),
    )
    .option("--json", "print the running nodes as JSON, as in dev.json")
    .addHelpText("after", exampleText(EXAMPLES))
    .action((options: Options) => dev(context, options));
}

async function dev(context: CliContext, options: Options): Promise<void> {
  const { dataDir, fresh, port: first, json } = options;
  if (options.addNode === true) {
    const node = await addNode(context, dataDir);
    print(context, { json }, { json: node, text: `added node ${node.id} at ${node.clientUrl}\n` });
  } else if (options.killNode !== undefined) {
    const node = killNode(dataDir, options.killNode);
    print(context, { json }, { json: node, text: `killed node ${node.id} (pid ${node.pid})\n` });
  } else {
    const ports = first === undefined ? {} : { clientPortBase: first, peerPortBase: first + 1 };
    // The file is checked here, so that a mistake in it is reported before --fresh deletes anything.
    const declarations =
      options.declare === undefined
        ? undefined
        : readDeclarations(options.declare, context.readFile);
    const declare = declarations && resolve(declarations.file);
    if (options.watch === true && declarations === undefined)
      throw new UsageError("--watch requires --declare");
    const watching = options.watch && (await import("../apply/watch.ts"));
    const initialPlan = planDev({ ...options, ...ports, declare }, resolve(dataDir));
    const plan = fresh === true ? initialPlan : withMembershipChanges(initialPlan);
    await runDev(context, plan, {
      fresh: fresh === true,
      dataDir,
      json: json === true,
      declarations,
      follow: watching ? watching.followDeclarations : undefined,
    });
  }
}
