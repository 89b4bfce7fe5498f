/**
 * Runs a three-server NATS JetStream cluster, with either the default sync interval or an fsync before every
 * acknowledgement.
 */
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../../test/system/harness/ports.ts";
import type { LinksFactory } from "../../../test/system/lab/links.ts";
import type { Target } from "../load-protocol.ts";
import type { RunningSystem, System } from "./system.ts";
import { eventually, findProgram, startServer, stopServer } from "./system.ts";

/** NATS with its default settings and its official client. */
export const defaultNats: System = natsSystem("3 replicas, no fsync, official client", {
  driver: "nats",
  fsync: false,
});

/** The measured combinations of NATS sync mode and client. */
export const natsSystems: readonly System[] = [
  defaultNats,
  natsSystem("3 replicas, no fsync, lean client", { driver: "nats-lean", fsync: false }),
  natsSystem("3 replicas, fsync, lean client", { driver: "nats-lean", fsync: true }),
];

function natsSystem(
  variant: string,
  options: { readonly driver: "nats" | "nats-lean"; readonly fsync: boolean },
): System {
  const program = findProgram("nats-server", join(homedir(), "go", "bin"));
  return {
    name: "nats",
    title: "NATS",
    variant,
    unavailableReason: () => unavailableReason(program),
    start: (folder, { createLinks }) =>
      start(program ?? "nats-server", folder, options, createLinks),
  };
}

function unavailableReason(program: string | undefined): string | undefined {
  if (program === undefined) return "nats-server is not installed";
  const { stdout } = spawnSync(program, ["--version"], { encoding: "utf8" });
  // Earlier versions, such as that of Debian 12, do not start with `sync_interval`.
  const [old] = /v(1\.\d+|2\.\d)\.\d+/.exec(stdout) ?? [];
  return old && `${program} is ${old}, and the benchmark needs 2.10 or later`;
}

async function start(
  program: string,
  folder: string,
  options: { readonly driver: Target["driver"]; readonly fsync: boolean },
  createLinks: LinksFactory | undefined,
): Promise<RunningSystem> {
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
    const sync = options.fsync ? "sync_interval: always" : "";
    writeFileSync(
      config,
      `server_name: n${i}\nlisten: 127.0.0.1:${client}\nhttp: 127.0.0.1:${monitor}\n` +
        `jetstream { store_dir: "${store}", max_file: 50GB, max_mem: 1GB\n${sync} }\n` +
        `cluster { name: bench, listen: 127.0.0.1:${route}, ${routes[i]} }\n`,
    );
    const log = join(folder, `nats-${i}.log`);
    return { client, monitor, process: startServer(program, ["-c", config], { log }) };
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
      driver: options.driver,
      addresses: nodes.map(({ client }) => `127.0.0.1:${client}`),
      replicas: 3,
    },
    get pids() {
      return nodes.map((node) => node.process.pid ?? 0);
    },
    leaderIndex: (queue) => leaderIndex(nodes[0]?.monitor ?? 0, queue),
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
  const url = `http://127.0.0.1:${monitorPort}/jsz?streams=true&accounts=true`;
  const name = await eventually(`a leader of stream ${queue}`, async () =>
    leaderOf(JSON.parse(await (await fetch(url)).text()), queue),
  );
  return Number(name.slice(1));
}

interface StreamDetail {
  readonly name?: string;
  readonly cluster?: { readonly leader?: string };
}

function leaderOf(
  jsz: { account_details?: readonly { stream_detail?: readonly StreamDetail[] }[] },
  queue: string,
): string | undefined {
  for (const account of jsz.account_details ?? []) {
    for (const stream of account.stream_detail ?? []) {
      if (stream.name === queue) return stream.cluster?.leader;
    }
  }
  return undefined;
}
