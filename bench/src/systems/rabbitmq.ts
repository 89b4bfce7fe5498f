/** Runs a three-node RabbitMQ cluster on this machine. */
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { freePorts } from "../../../test/system/harness/ports.ts";

import { type ErlangNode, startPortMappers } from "./erlang-port-mappers.ts";
import type { RunningSystem, StartOptions, System } from "./system.ts";
import { findProgram, readVersion, startServer, waitForListener } from "./system.ts";

const run = promisify(execFile);
/** Debian's scripts on PATH switch to another user, so the benchmark runs the programs behind them. */
const DEBIAN = { scripts: "/usr/sbin/", programs: "/usr/lib/rabbitmq/bin" };
const INSTALLATION =
  'install it with "conda create -n rabbitmq -c conda-forge rabbitmq-server=4", and activate that environment';
const COOKIE = "KQUEUEYBENCH";
/** An Erlang node accepts its peers on all interfaces by default. */
const LOOPBACK_ONLY = "-kernel inet_dist_use_interface {127,0,0,1}";

/** RabbitMQ with quorum queues that are replicated on all three nodes. */
export const rabbitmq: System = {
  name: "rabbitmq",
  title: "RabbitMQ",
  variant: "3 nodes, quorum queue",
  unavailableReason: () =>
    existsSync(locate("rabbitmq-server"))
      ? undefined
      : `rabbitmq-server is not installed: ${INSTALLATION}`,
  version: () => `RabbitMQ ${readVersion(locate("rabbitmqctl"), "version")}`,
  start,
};

interface RabbitNode extends ErlangNode {
  readonly port: number;
  readonly env: Readonly<Record<string, string>>;
  readonly pidFile: string;
  readonly configFile: string;
}

async function start(folder: string, { createLinks }: StartOptions): Promise<RunningSystem> {
  const server = locate("rabbitmq-server");
  const ports = await freePorts(9);
  const nodes = [0, 1, 2].map((i) => prepareNode(folder, i, ports.slice(3 * i, 3 * i + 3)));
  const links = await createLinks?.(nodes.map(({ id, distPort }) => ({ id, port: distPort })));
  const stopPortMappers = await startPortMappers(nodes, folder, links);
  const launch = ({ name, port, env }: RabbitNode): Promise<void> => {
    const log = join(folder, `${name}.log`);
    return waitForListener("RabbitMQ", { child: startServer(server, [], { log, env }), port, log });
  };
  await formCluster(nodes, launch);
  return {
    target: {
      driver: "rabbitmq",
      addresses: nodes.map(({ port }) => `amqp://guest:guest@127.0.0.1:${port}`),
      replicas: 3,
    },
    get pids() {
      return nodes.map(pidOf);
    },
    leaderIndex: async (queue) => ((await leaderOf(nodes, queue))?.id ?? 0) - 1,
    countReplicas: () => countReplicas(nodes),
    stop: () => {
      for (const node of nodes) killQuietly(pidOf(node));
      return stopPortMappers();
    },
  };
}

/** Starts the first node, and then the others, which join it as they boot. `join_cluster` would boot them twice. */
async function formCluster(
  [first, ...others]: readonly RabbitNode[],
  launch: (node: RabbitNode) => Promise<void>,
): Promise<void> {
  if (first === undefined) return;
  await launch(first);
  for (const node of others) {
    const peers = `{['${first.name}', '${node.name}'], disc}`;
    writeFileSync(node.configFile, `[{rabbit, [{cluster_nodes, ${peers}}]}].\n`);
  }
  await Promise.all(others.map(launch));
  await rabbitmqctl(first, "await_online_nodes", String(1 + others.length), "--timeout", "60");
}

/** Creates a node's directories and an environment that isolates it from other RabbitMQ nodes on the machine. */
function prepareNode(
  folder: string,
  index: number,
  [port = 0, distPort = 0, mapperPort = 0]: number[],
): RabbitNode {
  const home = join(folder, `rabbit-${index}`);
  mkdirSync(home, { recursive: true });
  writeFileSync(join(home, ".erlang.cookie"), COOKIE, { mode: 0o400 });
  writeFileSync(join(home, "enabled_plugins"), "[].\n");
  const pidFile = join(home, "pid");
  const configFile = join(home, "rabbitmq.config");
  writeFileSync(configFile, "[].\n");
  const name = `bench${index}-${process.pid}@localhost`;
  return {
    id: index + 1,
    name,
    port,
    distPort,
    mapperPort,
    pidFile,
    configFile,
    env: {
      HOME: home,
      // This makes the start script replace itself with the server, so that an interrupted run leaves no node behind.
      RUNNING_UNDER_SYSTEMD: "true",
      ERL_EPMD_PORT: String(mapperPort),
      RABBITMQ_NODENAME: name,
      RABBITMQ_NODE_PORT: String(port),
      RABBITMQ_NODE_IP_ADDRESS: "127.0.0.1",
      RABBITMQ_DIST_PORT: String(distPort),
      RABBITMQ_MNESIA_BASE: join(home, "data"),
      RABBITMQ_LOG_BASE: join(home, "log"),
      RABBITMQ_PID_FILE: pidFile,
      RABBITMQ_ENABLED_PLUGINS_FILE: join(home, "enabled_plugins"),
      RABBITMQ_CONFIG_FILE: configFile,
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: `-setcookie ${COOKIE} ${LOOPBACK_ONLY}`,
      RABBITMQ_CTL_ERL_ARGS: `-setcookie ${COOKIE} ${LOOPBACK_ONLY}`,
    },
  };
}

async function rabbitmqctl(node: RabbitNode, ...args: string[]): Promise<string> {
  const env = { ...process.env, ...node.env };
  const { stdout } = await run(locate("rabbitmqctl"), ["-n", node.name, ...args], { env });
  return stdout;
}

async function leaderOf(
  nodes: readonly RabbitNode[],
  queue: string,
): Promise<RabbitNode | undefined> {
  const [first] = nodes;
  if (first === undefined) return undefined;
  // `list_queues` would need every node to connect to rabbitmqctl, which only the first node's port mapper knows.
  const text = await rabbitmqctl(
    first,
    "eval",
    `element(3, ra:members({'%2F_${queue}', node()})).`,
  );
  return nodes.find(({ name }) => text.includes(name));
}

async function countReplicas([first]: readonly RabbitNode[]): Promise<number[]> {
  if (first === undefined) return [];
  const members = "element(2, ra:members(amqqueue:get_pid(Queue)))";
  const counts = `[length(${members}) || Queue <- rabbit_amqqueue:list()]`;
  return JSON.parse(await rabbitmqctl(first, "eval", `${counts}.`));
}

/** Returns the path of one of RabbitMQ's programs, which exists only if RabbitMQ is installed. */
function locate(name: string): string {
  const path = findProgram(name);
  return path === undefined || path.startsWith(DEBIAN.scripts) ? join(DEBIAN.programs, name) : path;
}

function pidOf(node: RabbitNode): number {
  return Number(readFileSync(node.pidFile, "utf8"));
}

function killQuietly(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // The process has already exited.
  }
}
