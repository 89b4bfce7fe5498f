/** `kqueuey dev`: runs a local development cluster. */
import { resolve } from "node:path";
import { type Command, Option } from "commander";
import { countParser } from "../../args/values.ts";
import { exampleText } from "../../cluster/cluster-command.ts";
import { runDev } from "../../dev/launcher.ts";
import { withMembershipChanges } from "../../dev/members.ts";
import { type DevOptions, planDev } from "../../dev/plan.ts";
import { DEV_FOLDER } from "../../dev/state-file.ts";
import type { CliContext } from "../../environment.ts";

interface Options extends DevOptions {
  readonly fresh?: boolean;
  readonly port?: number;
  readonly json?: boolean;
}

const PORT_MIN = 1;
const PORT_MAX = 65_000;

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
    .option("--nodes <count>", "number of nodes: 1 to 9", countParser(1, 9), 3)
    .addOption(
      new Option("--log-level <level>", "log level of the nodes")
        .choices(["error", "warn", "info", "debug"])
        .default("info"),
    )
    .option("--json", "print the running nodes as JSON, as in dev.json")
    .addHelpText(
      "after",
      exampleText([
        "kqueuey dev",
        "kqueuey dev --fresh",
        "kqueuey dev --port 19324 --data-dir /tmp/other",
      ]),
    )
    .action((options: Options) => {
      const { dataDir, fresh, port: first, json } = options;
      const ports = first === undefined ? {} : { clientPortBase: first, peerPortBase: first + 1 };
      const initialPlan = planDev({ ...options, ...ports }, resolve(dataDir));
      const plan =
        fresh === true ? initialPlan : withMembershipChanges(initialPlan, options.logLevel);
      return runDev(context, plan, { fresh: fresh === true, dataDir, json: json === true });
    });
}
