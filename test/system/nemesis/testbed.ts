/**
 * A cluster whose network, disks and clocks support fault injection, as far as this host allows. It also finds the
 * leader, waits for recovery and detects processes that exit unexpectedly.
 *
 * "The leader" is that of the target group, which is the Raft group of the queue under test. A fault at the leader of
 * group 0 would often leave that queue's leader untouched.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type ClusterClient, createClient } from "@kqueuey/client";
import { type Cluster, createCluster } from "../harness/cluster.ts";
import { failedEdges, startedEdges } from "../harness/log-events.ts";
import type { Program } from "../harness/node-process.ts";
import { untilReady } from "../harness/pacing.ts";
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
/** The number of bulk messages between two checks of the condition. A node reports a full disk only once a second. */
const BULK_BATCH = 16;
const BULK_QUEUES_MAX = 50;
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
  readonly #started: { readonly id: number; readonly program: Program }[] = [];
  readonly #killedEdges = new Set<number>();
  #closed = false;
  #group = 0;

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

  /** The target group. It is group 0 until `targetQueue` is called. */
  get group(): number {
    return this.#group;
  }

  /** Makes the group of an existing queue the target group. */
  async targetQueue(queue: string): Promise<void> {
    this.#group = await this.cluster.groupOf(queue);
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
    this.#started.push({ id, program });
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

  /** Kills the oldest edge of node `id`, and waits until the node has started another. */
  async killEdge(id: number): Promise<void> {
    const started = (): number[] => startedEdges(this.cluster, id);
    const isRunning = (edge: number): boolean =>
      !failedEdges(this.cluster.program(id)).includes(edge);
    const pid = await until(() => started().find(isRunning), { what: `an edge of node ${id}` });
    const count = started().length;
    this.#killedEdges.add(pid);
    process.kill(pid, "SIGKILL");
    await until(() => !isRunning(pid) && started().length > count, {
      what: `node ${id} to replace its edge`,
    });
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

  /** Waits until the running nodes that know a leader of `group` name the same one, and returns it. */
  async findLeader(group: number = this.#group): Promise<number> {
    return await until(
      async () => {
        const statuses = await Promise.all(
          this.cluster.running.map((id) => this.cluster.status(id).catch(() => undefined)),
        );
        const leaders = statuses
          .map((status) => status?.groups.find(({ id }) => id === group)?.leader ?? 0)
          .filter((leader) => leader !== 0);
        return new Set(leaders).size === 1 ? leaders[0] : undefined;
      },
      { what: `a leader of group ${group}` },
    );
  }

  /** Returns the nodes that have a replica of `group`. */
  async replicasOf(group: number): Promise<readonly number[]> {
    return await until(
      async () => {
        const { groups } = await this.cluster.status(await this.findLeader(group));
        return groups.find(({ id }) => id === group)?.replicas;
      },
      { what: `the replicas of group ${group}` },
    );
  }

  async resolve(target: FaultTarget, group: number): Promise<number> {
    if (typeof target === "number") return target;
    const leader = await this.findLeader(group);
    if (target === "leader") return leader;
    return (await this.replicasOf(group)).find((id) => id !== leader) ?? leader;
  }

  /**
   * Waits until every node is ready, which means that it votes in all its groups, and has caught up in group 0 and in
   * the target group. Returns the leader of the target group.
   */
  async waitUntilHealthy(timeoutMs = 120_000): Promise<number> {
    let last = "nothing";
    const outcome = await untilReady(
      async () => {
        // A process that exited unexpectedly will not return, and a timeout would hide the cause.
        const ended = this.unexpectedExits();
        if (ended.length > 0) return { ended };
        const leader = await this.cluster.leader({ ids: this.ids, timeoutMs: 1_000 });
        const { nodes } = await this.cluster.status(leader);
        last = nodes.map((node) => `${node.id} ${node.role} ${node.appliedIndex}`).join(", ");
        const goal = nodes.find((node) => node.id === leader)?.appliedIndex ?? 0;
        const healthy = await Promise.all(this.ids.map((id) => this.#isCaughtUpVoter(id, goal)));
        if (!healthy.every(Boolean)) return undefined;
        return { leader: await this.#caughtUpLeader() };
      },
      { what: () => `all nodes to be healthy (last status: ${last})`, timeoutMs },
    );
    if (outcome.leader === undefined) throw new Error(outcome.ended.join("\n"));
    return outcome.leader;
  }

  /** Returns the target group's leader. Throws unless all replicas have applied what it has applied by now. */
  async #caughtUpLeader(): Promise<number> {
    const group = this.#group;
    const leader = await this.cluster.leader({ group, ids: this.ids, timeoutMs: 1_000 });
    const goal = (await this.cluster.progress(leader, group)).appliedIndex;
    for (const id of await this.replicasOf(group)) {
      const { appliedIndex } = await this.cluster.progress(id, group);
      if (appliedIndex >= goal) continue;
      throw new Error(`node ${id} has applied ${appliedIndex} of ${goal} in group ${group}`);
    }
    return leader;
  }

  /** Returns whether a node reports that it is a voter and has applied the entry at `index`. */
  async #isCaughtUpVoter(id: number, index: number): Promise<boolean> {
    const { nodes } = await this.cluster.status(id);
    const own = nodes.find((node) => node.id === id);
    const isVoter = own?.role === "leader" || own?.role === "follower";
    return isVoter && own.appliedIndex >= index;
  }

  /**
   * Sends bulk data until every replica of the target group has written a checkpoint of that group and of group 0, then
   * purges it. Afterwards there are checkpoint files to corrupt.
   */
  async checkpointAll(): Promise<void> {
    const group = this.#group;
    const replicas = await this.replicasOf(group);
    const allHave = (file: FileKind, owner: number): boolean =>
      replicas.every((id) => filesOf(this.cluster.node(id).directory, file, owner).length > 0);
    // The checkpoint threshold differs between nodes and is higher on the leader.
    const isEnough = (): boolean =>
      allHave("current", group) && allHave("pages", group) && allHave("current", 0);
    await this.withBulk({ what: "a checkpoint on every replica", isEnough });
  }

  /** Sends to a separate queue in the target group until `isEnough` holds, runs `meanwhile`, and purges that queue. */
  async withBulk(
    { what, isEnough }: { readonly what: string; isEnough: () => boolean | Promise<boolean> },
    meanwhile?: () => Promise<void>,
  ): Promise<void> {
    const client = createClient({ endpoints: this.cluster.endpoints, timeoutMs: 60_000 });
    try {
      const queue = await this.#createBulkQueue(client);
      const part = Array.from({ length: BULK_BATCH }, () => new Uint8Array(BULK_BODY_BYTES));
      await until(
        async () => {
          if (await isEnough()) return true;
          await client.queue(queue).sendBatch(part);
          return false;
        },
        { what },
      );
      await meanwhile?.();
      await client.purgeQueue(queue);
    } finally {
      await client.close();
    }
  }

  /** A new queue goes to the group with the fewest queues, so one of the next few lands in the target group. */
  async #createBulkQueue(client: ClusterClient): Promise<string> {
    for (let number = 0; number < BULK_QUEUES_MAX; number += 1) {
      const queue = `bulk-${number}`;
      await client.createQueue(queue);
      if ((await client.describeQueue(queue)).raftGroup === this.#group) return queue;
    }
    throw new Error(`none of ${BULK_QUEUES_MAX} new queues was placed in group ${this.#group}`);
  }

  /** Describes each process that exited although the test did not stop it. */
  unexpectedExits(): string[] {
    return this.#started.flatMap(({ id, program }) => {
      const exits = failedEdges(program)
        .filter((pid) => !this.#killedEdges.has(pid))
        .map((pid) => `edge ${pid} of node ${id}`);
      if (!program.running && !this.#expectedExits.has(program)) exits.push(`node ${id}`);
      return exits.map((what) => `${what} exited unexpectedly: ${program.output.slice(-2_000)}`);
    });
  }

  /** Returns the last output of every process, including those that have exited. */
  logs(): string {
    return this.#started.map(({ id, program }) => `--- node ${id}\n${program.output}`).join("\n");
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
