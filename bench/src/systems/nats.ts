/** Runs a three-server NATS JetStream cluster that fsyncs every write before it confirms it. */
import { mkdirSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../../test/system/harness/ports.ts";
import type { LinksFactory } from "../../../test/system/lab/links.ts";
import type { RunningSystem, StartOptions, System } from "./system.ts";
import { eventually, findProgram, readVersion, startServer, stopServer } from "./system.ts";

const PROGRAM = findProgram("nats-server", join(homedir(), "go", "bin"));
const INSTALLATION = 'install it with "go install github.com/nats-io/nats-server/v2@v2.15.3"';

/** The part of a stream's description in `/jsz` that the benchmark reads. */
interface StreamDetail {
  readonly name: string;
  readonly cluster?: { readonly leader?: string };
  readonly consumer_detail?: readonly { readonly name: string }[];
}

/** NATS JetStream with three replicas and `sync_interval: always`. */
export const nats: System = {
  name: "nats",
  title: "NATS",
  variant: "3 replicas, fsync",
  unavailableReason,
  version: () => `NATS ${installedVersion()}`,
  start,
};

function unavailableReason(): string | undefined {
  if (PROGRAM === undefined) return `nats-server is not installed: ${INSTALLATION}`;
  const version = installedVersion();
  // Earlier versions, such as that of Debian 12, do not start with `sync_interval`.
  if (!/^(1\.\d+|2\.\d)\./.test(version)) return undefined;
  return `${PROGRAM} is version ${version}, and the benchmark needs 2.10 or later: ${INSTALLATION}`;
}

function installedVersion(): string {
  return readVersion(PROGRAM ?? "nats-server", "--version");
}

async function start(folder: string, { createLinks }: StartOptions): Promise<RunningSystem> {
  const [unusedPort = 0, ...ports] = await freePorts(10);
  const routes = await routeSettings(
    [1, 4, 7].map((index) => ports[index] ?? 0),
    unusedPort,
    createLinks,
  );
  const nodes = [0, 1, 2].map((i) => {
    const [client, route, monitor] = ports.slice(3 * i, 3 * i + 3);
    const store = join(folder, `nats-${i}`);
    mkdirSync(store, { recursive: true });
    const config = join(folder, `nats-${i}.conf`);
    writeFileSync(
      config,
      `server_name: n${i}\nlisten: 127.0.0.1:${client}\nhttp: 127.0.0.1:${monitor}\n` +
        `jetstream { store_dir: "${store}", max_file: 50GB, max_mem: 1GB, sync_interval: always }\n` +
        `cluster { name: bench, listen: 127.0.0.1:${route}, ${routes[i]} }\n`,
    );
    const log = join(folder, `nats-${i}.log`);
    return {
      client,
      monitor,
      process: startServer(PROGRAM ?? "nats-server", ["-c", config], { log }),
    };
  });
  const ready = async (): Promise<true | undefined> => {
    for (const { monitor } of nodes) {
      const health = await fetch(`http://127.0.0.1:${monitor}/healthz`);
      if (health.status !== 200) return undefined;
      await health.text();
    }
    const jsz = JSON.parse(await (await fetch(`http://127.0.0.1:${nodes[0]?.monitor}/jsz`)).text());
    return jsz.meta_cluster?.leader ? true : undefined;
  };
  await eventually("the JetStream cluster to start", ready);
  return {
    target: {
      driver: "nats",
      addresses: nodes.map(({ client }) => `127.0.0.1:${client}`),
      replicas: 3,
    },
    get pids() {
      return nodes.map((node) => node.process.pid ?? 0);
    },
    leaderIndex: (queue) => leaderIndex(nodes[0]?.monitor ?? 0, queue),
    countReplicas: () => countReplicas(nodes.map(({ monitor }) => monitor ?? 0)),
    stop: async () => {
      await Promise.all(nodes.map((node) => stopServer(node.process, "SIGKILL")));
    },
  };
}

/** Returns each server's settings for reaching the others, which listen on `ports`. */
async function routeSettings(
  ports: readonly number[],
  unusedPort: number,
  createLinks: LinksFactory | undefined,
): Promise<string[]> {
  const servers = ports.map((port, index) => ({ id: index + 1, port }));
  const links = await createLinks?.(servers);
  return servers.map(({ id: from }) => {
    if (links === undefined)
      return `routes: [${ports.map((port) => `nats-route://127.0.0.1:${port}`).join()}]`;
    const routes = servers
      .filter(({ id }) => id !== from)
      .map(({ id: to, port }) => `nats-route://${links.peerAddress({ from, to }, port)}`);
    // Servers also dial the addresses that their peers advertise. A real address would let them bypass a cut link.
    return `routes: [${routes.join()}], advertise: "127.0.0.1:${unusedPort}"`;
  });
}

async function leaderIndex(monitorPort: number, queue: string): Promise<number> {
  const name = await eventually(
    `a leader of stream ${queue}`,
    async () => (await streamsAt(monitorPort)).find((each) => each.name === queue)?.cluster?.leader,
  );
  return Number(name.slice(1));
}

/** Counts the servers that hold each stream and each consumer. */
async function countReplicas(monitorPorts: readonly number[]): Promise<number[]> {
  const streams = (await Promise.all(monitorPorts.map(streamsAt))).flat();
  const replicas = streams.flatMap(({ name, consumer_detail: consumers = [] }) => [
    name,
    ...consumers.map((consumer) => `${name}.${consumer.name}`),
  ]);
  return [...new Set(replicas)].map((name) => replicas.filter((each) => each === name).length);
}

/** Returns the streams of which a server has a replica. */
async function streamsAt(monitorPort: number): Promise<StreamDetail[]> {
  const query = "accounts=true&streams=true&consumers=true";
  const response = await fetch(`http://127.0.0.1:${monitorPort}/jsz?${query}`);
  const jsz: { account_details?: readonly { stream_detail?: readonly StreamDetail[] }[] } =
    JSON.parse(await response.text());
  return (jsz.account_details ?? []).flatMap((account) => account.stream_detail ?? []);
}
