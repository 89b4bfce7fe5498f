/** Runs a three-node RabbitMQ cluster on this machine. */
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { freePorts } from "../../../test/system/harness/ports.ts";
import type { RunningSystem, System } from "./system.ts";
import { eventually, findProgram, startServer } from "./system.ts";

const run = promisify(execFile);
const SBIN = "/usr/lib/rabbitmq/bin";
const COOKIE = "KQUEUEYBENCH";

/** RabbitMQ with a quorum queue that is replicated on all three nodes. */
export const rabbitmq: System = {
  name: "rabbitmq",
  variant: "3 nodes, quorum queue",
  fsync: true,
  startSeconds: 25,
  tunings: [
    { batch: 100, senders: 4, receivers: 1 },
    { batch: 250, senders: 4, receivers: 1 },
    { batch: 500, senders: 4, receivers: 1 },
  ],
  unavailableReason: () =>
    findProgram("rabbitmq-server", SBIN) === undefined
      ? "rabbitmq-server is not installed"
      : undefined,
  start,
};

interface RabbitNode {
  readonly name: string;
  readonly port: number;
  readonly env: Readonly<Record<string, string>>;
  readonly pidFile: string;
}

async function start(folder: string): Promise<RunningSystem> {
  const server = findProgram("rabbitmq-server", SBIN) ?? "rabbitmq-server";
  const ports = await freePorts(6);
  const nodes = [0, 1, 2].map((i) => prepareNode(folder, i, ports.slice(2 * i, 2 * i + 2)));
  const launch = (node: RabbitNode): void => {
    startServer(server, [], { log: join(folder, `${node.name}.log`), env: node.env });
  };
  for (const node of nodes) launch(node);
  for (const node of nodes) await awaitStart(node);
  const [first, ...others] = nodes;
  for (const node of others) {
    await rabbitmqctl(node, "stop_app");
    await rabbitmqctl(node, "join_cluster", first?.name ?? "");
    await rabbitmqctl(node, "start_app");
  }
  return {
    target: {
      driver: "rabbitmq",
      addresses: nodes.map(({ port }) => `amqp://guest:guest@127.0.0.1:${port}`),
      replicas: 3,
    },
    get pids() {
      return nodes.map(pidOf);
    },
    folder,
    killLeader: async (queue) => {
      const leader = await leaderOf(nodes, queue);
      if (leader !== undefined) process.kill(pidOf(leader), "SIGKILL");
      return leader?.name ?? "none";
    },
    restart: async () => {
      for (const node of nodes) process.kill(pidOf(node), "SIGKILL");
      const startedMs = performance.now();
      for (const node of nodes) launch(node);
      for (const node of nodes) await awaitStart(node);
      return performance.now() - startedMs;
    },
    stop: () => {
      for (const node of nodes) killQuietly(pidOf(node));
      return Promise.resolve();
    },
  };
}

/** Creates a node's directories and an environment that isolates it from other RabbitMQ nodes on the machine. */
function prepareNode(
  folder: string,
  index: number,
  [port = 0, distPort = 0]: number[],
): RabbitNode {
  const home = join(folder, `rabbit-${index}`);
  mkdirSync(home, { recursive: true });
  writeFileSync(join(home, ".erlang.cookie"), COOKIE, { mode: 0o400 });
  writeFileSync(join(home, "enabled_plugins"), "[].\n");
  const pidFile = join(home, "pid");
  const name = `bench${index}-${process.pid}@localhost`;
  return {
    name,
    port,
    pidFile,
    env: {
      HOME: home,
      RABBITMQ_NODENAME: name,
      RABBITMQ_NODE_PORT: String(port),
      RABBITMQ_NODE_IP_ADDRESS: "127.0.0.1",
      RABBITMQ_DIST_PORT: String(distPort),
      RABBITMQ_MNESIA_BASE: join(home, "data"),
      RABBITMQ_LOG_BASE: join(home, "log"),
      RABBITMQ_PID_FILE: pidFile,
      RABBITMQ_ENABLED_PLUGINS_FILE: join(home, "enabled_plugins"),
      RABBITMQ_CONFIG_FILE: join(home, "none"),
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: `-setcookie ${COOKIE}`,
      RABBITMQ_CTL_ERL_ARGS: `-setcookie ${COOKIE}`,
    },
  };
}

async function rabbitmqctl(node: RabbitNode, ...args: string[]): Promise<string> {
  const program = findProgram("rabbitmqctl", SBIN) ?? "rabbitmqctl";
  const env = { ...process.env, ...node.env };
  const { stdout } = await run(program, ["-n", node.name, ...args], { env });
  return stdout;
}

async function awaitStart(node: RabbitNode): Promise<void> {
  await eventually(`RabbitMQ node ${node.name} to start`, () =>
    rabbitmqctl(node, "await_startup", "--timeout", "60"),
  );
}

async function leaderOf(
  nodes: readonly RabbitNode[],
  queue: string,
): Promise<RabbitNode | undefined> {
  const [first] = nodes;
  if (first === undefined) return undefined;
  const text = await rabbitmqctl(first, "list_queues", "--quiet", "name", "leader");
  const line = text.split("\n").find((each) => each.startsWith(`${queue}\t`));
  const name = line?.split("\t")[1]?.trim();
  return nodes.find((each) => each.name === name) ?? first;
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
