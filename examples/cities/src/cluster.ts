/** Runs the demo's local three-node cluster, with its data in a temporary folder. */
import { type ChildProcess, spawn } from "node:child_process";
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";

const CLI = fileURLToPath(new URL("../../../packages/cli/bin/kqueuey.js", import.meta.url));
const NODES = [1, 2, 3] as const;
const READY_TIMEOUT_MS = 60_000;

/** The part of a node's status that the demo reads. The JSON omits fields that are zero or empty. */
interface Status {
  readonly groups?: readonly { readonly id?: number; readonly leader?: number }[];
}

/** Three node processes that can be killed and restarted individually. */
export class DemoCluster {
  readonly #folder: string;
  readonly #ports: readonly number[];
  readonly #nodes = new Map<number, ChildProcess>();

  constructor(folder: string, ports: readonly number[]) {
    this.#folder = folder;
    this.#ports = ports;
  }

  /** Starts three nodes and waits until they are ready. */
  static async start(): Promise<DemoCluster> {
    const folder = mkdtempSync(join(tmpdir(), "kqueuey-cities-"));
    const cluster = new DemoCluster(folder, await freePorts(2 * NODES.length));
    for (const id of NODES) cluster.startNode(id);
    try {
      await Promise.all(NODES.map((id) => cluster.ready(id)));
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  get endpoints(): string[] {
    return NODES.map((id) => `http://127.0.0.1:${this.#clientPort(id)}`);
  }

  startNode(id: number): void {
    const peers = NODES.map(
      (one) => `${one}@127.0.0.1:${this.#peerPort(one)}=http://127.0.0.1:${this.#clientPort(one)}`,
    );
    const flags = [
      ...["--cluster-id", "cities", "--node-id", String(id), "--peers", peers.join(",")],
      ...["--client-listen", `127.0.0.1:${this.#clientPort(id)}`],
      ...["--peer-listen", `127.0.0.1:${this.#peerPort(id)}`],
      ...["--storage-directory", join(this.#folder, `node-${id}`)],
    ];
    const log = createWriteStream(join(this.#folder, `node-${id}.log`), { flags: "a" });
    const child = spawn(process.execPath, [CLI, "serve", ...flags], {
      // Use enough threads that WAL writes never queue behind other file operations, as `kqueuey dev` does.
      env: { UV_THREADPOOL_SIZE: "12", ...process.env },
      stdio: ["ignore", "pipe", "pipe"],
    });
    child.stdout.pipe(log);
    child.stderr.pipe(log);
    this.#nodes.set(id, child);
  }

  /** Kills a node with SIGKILL, so that it cannot shut down gracefully, and returns its process id. */
  killNode(id: number): number {
    const child = this.#nodes.get(id);
    child?.kill("SIGKILL");
    return child?.pid ?? 0;
  }

  /** Waits until any node reports a leader of a Raft group, and returns the leader's id. */
  async leader(group: number): Promise<number> {
    const deadlineMs = performance.now() + READY_TIMEOUT_MS;
    while (performance.now() < deadlineMs) {
      for (const endpoint of this.endpoints) {
        const leader = await fetchLeader(endpoint, group);
        if (leader !== undefined) return leader;
      }
      await pause(100);
    }
    throw new Error(
      `timed out waiting for the cluster to elect a leader; see the logs in ${this.#folder}`,
    );
  }

  /** Waits until node `id` reports that it is ready for requests. */
  async ready(id: number): Promise<void> {
    const url = `http://127.0.0.1:${this.#clientPort(id)}/readyz`;
    const deadlineMs = performance.now() + READY_TIMEOUT_MS;
    while (performance.now() < deadlineMs) {
      const response = await fetch(url, { signal: AbortSignal.timeout(1_000) }).catch(
        () => undefined,
      );
      await response?.text();
      if (response?.status === 200) return;
      await pause(100);
    }
    throw new Error(
      `timed out waiting for node ${id} to become ready; see its log in ${this.#folder}`,
    );
  }

  /** Stops all nodes and deletes their data. */
  async stop(): Promise<void> {
    const exits = [...this.#nodes.values()].map(async (child) => {
      if (child.exitCode !== null || child.signalCode !== null) return;
      const exited = new Promise((resolve) => child.once("exit", resolve));
      child.kill("SIGTERM");
      const timer = setTimeout(() => child.kill("SIGKILL"), 5_000);
      await exited;
      clearTimeout(timer);
    });
    await Promise.all(exits);
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** Kills all nodes synchronously, for use in an `exit` handler. */
  killAll(): void {
    for (const child of this.#nodes.values()) child.kill("SIGKILL");
  }

  #clientPort(id: number): number {
    return this.#ports[2 * (id - 1)] ?? 0;
  }

  #peerPort(id: number): number {
    return this.#ports[2 * (id - 1) + 1] ?? 0;
  }
}

/** Asks a node for a group's leader in plain JSON. Returns undefined if it knows none or does not respond. */
async function fetchLeader(endpoint: string, group: number): Promise<number | undefined> {
  try {
    const response = await fetch(`${endpoint}/kqueuey.v1.ClusterService/Status`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: "{}",
      signal: AbortSignal.timeout(1_000),
    });
    const status: Status = JSON.parse(await response.text());
    return status.groups?.find(({ id = 0 }) => id === group)?.leader;
  } catch {
    return undefined;
  }
}

/** Picks free ports below the ephemeral range, so that no outgoing connection takes a killed node's port. */
async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = 15_000 + Math.floor(Math.random() * 16_000);
    if (!ports.includes(port) && (await isFree(port))) ports.push(port);
  }
  return ports;
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}
