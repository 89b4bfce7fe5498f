/**
 * A cluster whose network, disks and clocks support fault injection, as far as this host allows. It also finds the
 * leader, waits for recovery and detects processes that exit unexpectedly.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createClient } from "@kqueuey/client";
import { type Cluster, createCluster, type Status } from "../harness/cluster.ts";
import type { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import {
  disksUnavailable,
  namespacesUnavailable,
  powerLossUnavailable,
  throttlingUnavailable,
} from "../lab/capabilities.ts";
import type { Links } from "../lab/links.ts";
import { NamespaceNetwork } from "../lab/namespace-network.ts";
import { RelayNetwork } from "../lab/relay-network.ts";
import { SmallDisks } from "../lab/small-disks.ts";
import { filesOf } from "./corruption.ts";
import type { FaultTarget, FileKind } from "./fault.ts";

/** The settings of a testbed. */
export interface TestbedOptions {
  /** The number of nodes. The default is 3. */
  readonly nodes?: number;
  readonly flags?: readonly string[];
  /** The size of each node's disk image, if images are available. The default is 1 GiB, allocated sparsely. */
  readonly diskBytes?: number;
  /** Modules that every node preloads. */
  readonly imports?: readonly string[];
}

const MIB = 1_048_576;
const BULK_QUEUE = "bulk";
/** The number of bulk messages between two checks of the condition. A node reports a full disk only once a second. */
const BULK_BATCH = 16;
const BULK_BODY_BYTES = MIB / 4;
const WALL_CLOCK = fileURLToPath(new URL("../lab/wall-clock.mjs", import.meta.url));

/** The cluster, network and disks on which the nemesis injects faults. */
export class Testbed {
  readonly cluster: Cluster;
  readonly links: Links;
  /** Undefined if this host cannot mount disk images. */
  readonly disks: SmallDisks | undefined;
  /** The faults that this host cannot inject, each with the reason. */
  readonly unsupported: readonly string[];
  /** The processes that are expected to exit, because the test stops them or corrupts their disk. */
  readonly #expectedExits = new Set<Program>();
  readonly #started = new Map<number, Program[]>();
  #closed = false;

  private constructor(cluster: Cluster, links: Links, disks: SmallDisks | undefined) {
    this.cluster = cluster;
    this.links = links;
    this.disks = disks;
    const reasons = [disksUnavailable(), powerLossUnavailable(), throttlingUnavailable()];
    this.unsupported = [...links.unsupported, ...reasons.filter((reason) => reason !== undefined)];
  }

  /** Creates the network, disks and cluster without starting any node. */
  static async create(options: TestbedOptions = {}): Promise<Testbed> {
    const nodes = options.nodes ?? 3;
    const ids = Array.from({ length: nodes }, (_, index) => index + 1);
    const disks =
      disksUnavailable() === undefined
        ? await SmallDisks.create(ids, options.diskBytes ?? 1_024 * MIB)
        : undefined;
    try {
      const created: Links[] = [];
      const cluster = await createCluster({
        nodes,
        flags: options.flags ?? [],
        env: (folder) => ({
          NODE_OPTIONS: [WALL_CLOCK, ...(options.imports ?? [])]
            .map((path) => `--import ${path}`)
            .join(" "),
          SYSTEM_TEST_FOLDER: folder,
        }),
        links: async (peers) => {
          const links = await createFaultableNetwork(peers);
          created.push(links);
          return links;
        },
        ...(disks === undefined ? {} : { directory: (id) => join(disks.mountOf(id), "data") }),
      });
      const [links] = created;
      if (links === undefined) throw new Error("the cluster did not create its network");
      return new Testbed(cluster, links, disks);
    } catch (error) {
      disks?.closeSync();
      throw error;
    }
  }

  get ids(): number[] {
    return this.cluster.nodes.map((node) => node.id);
  }

  get majority(): number {
    return Math.floor(this.ids.length / 2) + 1;
  }

  /** Starts all nodes and waits until the cluster is healthy. */
  async startAll(): Promise<void> {
    for (const id of this.ids) this.start(id);
    await this.waitUntilHealthy();
  }

  start(id: number): Program {
    // A fault that is still running after its test timed out must not start another process.
    if (this.#closed) throw new Error("the testbed is closed");
    const program = this.cluster.start(id, { SYSTEM_TEST_CLOCK_FILE: this.#clockFile(id) });
    this.#started.set(id, [...(this.#started.get(id) ?? []), program]);
    return program;
  }

  /** Marks the current process of node `id` as expected to exit. */
  expectExit(id: number): void {
    this.#expectedExits.add(this.cluster.program(id));
  }

  async kill(ids: readonly number[]): Promise<void> {
    for (const id of ids) this.expectExit(id);
    await Promise.all(ids.map((id) => this.cluster.kill(id)));
  }

  /** Cuts the power of the nodes `ids`, which discards unsynced data, and restarts them. */
  async losePower(ids: readonly number[]): Promise<void> {
    const { disks } = this;
    if (disks === undefined) throw new Error(disksUnavailable() ?? "disk images are unavailable");
    for (const id of ids) this.expectExit(id);
    await disks.cutPower(ids);
    await this.kill(ids);
    await disks.restorePower(ids);
    for (const id of ids) this.start(id);
  }

  /** Shifts the wall clock of node `id` by `offsetMs`. */
  setClock(id: number, offsetMs: number): void {
    mkdirSync(this.cluster.folder, { recursive: true });
    writeFileSync(this.#clockFile(id), String(offsetMs));
  }

  /** Returns the leader of the highest term that any running node reports. */
  async findLeader(): Promise<number> {
    return await until(
      async () => {
        const statuses = await Promise.all(
          this.cluster.running.map((id) => this.cluster.status(id).catch(() => undefined)),
        );
        const led = statuses.filter((status) => status !== undefined && status.leader !== 0);
        const newest = led.reduce<Status | undefined>(
          (best, one) => (best === undefined || (one?.term ?? 0) > best.term ? one : best),
          undefined,
        );
        return newest?.leader;
      },
      { what: "a leader" },
    );
  }

  async resolve(target: FaultTarget): Promise<number> {
    if (typeof target === "number") return target;
    const leader = await this.findLeader();
    return target === "leader" ? leader : this.cluster.otherThan(leader);
  }

  /** Waits until every node is running, is a voter and has caught up with the leader. Returns the leader's id. */
  async waitUntilHealthy(timeoutMs = 60_000): Promise<number> {
    let last = "nothing";
    const outcome = await until(
      async () => {
        // A process that exited unexpectedly will not return, and a timeout would hide the cause.
        const ended = this.unexpectedExits();
        if (ended.length > 0) return { ended };
        const leader = await this.cluster.leader({ ids: this.ids, timeoutMs: 1_000 });
        const { nodes } = await this.cluster.status(leader);
        last = nodes.map((node) => `${node.id} ${node.role} ${node.appliedIndex}`).join(", ");
        const goal = nodes.find((node) => node.id === leader)?.appliedIndex ?? 0;
        const healthy = await Promise.all(this.ids.map((id) => this.#isCaughtUpVoter(id, goal)));
        return healthy.every(Boolean) ? { leader } : undefined;
      },
      { what: () => `all nodes to be healthy (last status: ${last})`, timeoutMs },
    );
    if (outcome.leader === undefined) throw new Error(outcome.ended.join("\n"));
    return outcome.leader;
  }

  /** Returns whether a node reports that it is a voter and has applied the entry at `index`. */
  async #isCaughtUpVoter(id: number, index: number): Promise<boolean> {
    const { nodes } = await this.cluster.status(id);
    const own = nodes.find((node) => node.id === id);
    const isVoter = own?.role === "leader" || own?.role === "follower";
    return isVoter && own.appliedIndex >= index;
  }

  /**
   * Sends bulk data until every node has written a checkpoint, then purges it. Afterwards there are checkpoint files to
   * corrupt.
   */
  async checkpointAll(): Promise<void> {
    // The checkpoint threshold differs between nodes and is higher on the leader.
    const isEnough = (): boolean => this.#allHaveFile("manifest") && this.#allHaveFile("pages");
    await this.withBulk({ what: "a checkpoint on every node", isEnough });
  }

  /** Sends to a separate queue until `isEnough` holds, runs `meanwhile`, and then purges that queue. */
  async withBulk(
    { what, isEnough }: { readonly what: string; isEnough: () => boolean | Promise<boolean> },
    meanwhile?: () => Promise<void>,
  ): Promise<void> {
    const client = createClient({ endpoints: this.cluster.endpoints, timeoutMs: 60_000 });
    try {
      await client.createQueue(BULK_QUEUE);
      const part = Array.from({ length: BULK_BATCH }, () => new Uint8Array(BULK_BODY_BYTES));
      await until(
        async () => {
          if (await isEnough()) return true;
          await client.queue(BULK_QUEUE).sendBatch(part);
          return false;
        },
        { what, timeoutMs: 60_000 },
      );
      await meanwhile?.();
      await client.purgeQueue(BULK_QUEUE);
    } finally {
      await client.close();
    }
  }

  #allHaveFile(kind: FileKind): boolean {
    return this.cluster.nodes.every(({ directory }) => filesOf(directory, kind).length > 0);
  }

  /** Describes each process that exited although the test did not stop it. */
  unexpectedExits(): string[] {
    return [...this.#started].flatMap(([id, programs]) =>
      programs
        .filter((program) => !program.running && !this.#expectedExits.has(program))
        .map((program) => `node ${id} exited unexpectedly: ${program.output.slice(-2_000)}`),
    );
  }

  /** Stops all processes and removes the network and disks. */
  async close(): Promise<void> {
    this.#closed = true;
    const disks = this.disks;
    if (disks !== undefined)
      await Promise.all(this.ids.map((id) => disks.thaw(id).catch(() => undefined)));
    try {
      await this.cluster.stop();
    } finally {
      disks?.closeSync();
    }
  }

  #clockFile(id: number): string {
    return join(this.cluster.folder, `clock-${id}`);
  }
}

/** Creates a network of namespaces if the host allows it, and of TCP relays otherwise. */
async function createFaultableNetwork(
  peers: readonly { readonly id: number; readonly port: number }[],
): Promise<Links> {
  const reason = namespacesUnavailable();
  if (reason !== undefined) return await RelayNetwork.create(peers, reason);
  return await NamespaceNetwork.create(peers.map((peer) => peer.id));
}
