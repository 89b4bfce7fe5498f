/**
 * A simulated cluster: the real engine of every node, running in one process under virtual time on simulated disks and
 * a simulated network. Nodes can crash, lose power, restart, pause and lose their disks.
 */
import type { GroupId, MonotonicMs, NodeId } from "@kqueuey/base";
import { assert, assertWriterRanges, groupId, must, nodeId, Prng } from "@kqueuey/base";
import type { DrainWindows, QueueMachine } from "@kqueuey/queue";
import type { Entry, Membership } from "@kqueuey/raft";
import type { EnginePorts, Layout, NodeConfig, NodeEvents, Replica } from "@kqueuey/replica";
import { NodeEngine } from "@kqueuey/replica";
import { type CrashKind, type DiskImage, SimulatedDisk } from "../disk/disk.ts";
import type { DiskFaults } from "../disk/disk-faults.ts";
import { World } from "../world.ts";
import type { Backup } from "./backup.ts";
import { type ClockPlan, NodeClocks, TRUE_CLOCK } from "./clocks.ts";
import { DataGroupObservers } from "./data-group-observers.ts";
import { type NetworkFaults, SimNetwork } from "./network.ts";
import { type EngineEndpoint, NodeProcess, type ProcessHost } from "./node-process.ts";
import type { Age, NodeView, Observer } from "./observer.ts";
import { OverwritingPool } from "./overwriting-pool.ts";

/** The configuration of a simulated cluster. */
export interface ClusterOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly diskFaults?: Partial<DiskFaults>;
  /** The behaviour of the network when no fault is active. */
  readonly network?: NetworkFaults;
  /** Small sizes make checkpoints, compaction and snapshots happen in short runs. */
  readonly checkpointEveryBytes?: number;
  readonly walSegmentBytes?: number;
  readonly retainedBytesMax?: number;
  readonly cacheBytesMax?: number;
  /** If set, the nodes reuse buffers. Raft then caches only this much, so that entries are released in short runs. */
  readonly pooling?: { readonly tailBytesMax: number };
  readonly reserveBytes?: number;
  /** The schedule of the scrub. By default there is no scrub, so that scripts control which read finds corruption. */
  readonly scrub?: { readonly delayMs: number; readonly intervalMs: number } | undefined;
  /** The time between two erasure passes. By default there are none. */
  readonly erasureIntervalMs?: number | undefined;
  /** The memory budget of each node. By default there is none. */
  readonly memoryBytes?: number;
  readonly requestTimeoutMs?: number;
  /** Short windows make the nodes retire sealed partitions in short runs. */
  readonly drainWindows?: DrainWindows | undefined;
  readonly pacing?: NodeConfig["limits"]["pacing"];
  /** Whether every node starts with the flag that allows it to bootstrap a cluster. */
  readonly bootstrap?: boolean;
  /** Whether data directories record the cluster's members, as they do when nodes have addresses. */
  readonly namesMembers?: boolean;
  /** Whether idle nodes sleep and become quiescent, as servers do. Otherwise every node runs every 10 ms. */
  readonly sleeps?: boolean;
  /** One per node. The default is `TRUE_CLOCK`. */
  readonly clocks?: readonly ClockPlan[];
  /** The checkers that are notified of the events of group 0. */
  readonly observers?: readonly Observer[];
  /** If absent, the planner is disabled, so the cluster has no data groups. */
  readonly groups?: DataGroupOptions;
  /** Creates the server for a process that is about to start. By default, a process has only an engine. */
  readonly serverOf?: (id: NodeId) => ProcessServer;
}

/** The code that runs above the engine in one process of a node. */
export interface ProcessServer {
  readonly ports: Partial<EnginePorts>;
  /** Called before the engine opens its data directory. */
  start(process: NodeProcess): void;
  applied(machine: QueueMachine): void;
  ended(kind: CrashKind): void;
}

/** The configuration of a cluster with data groups. */
export interface DataGroupOptions {
  /** Returns the settings that a node needs for data groups, such as its zone. */
  configOf(id: NodeId): Partial<NodeConfig>;
  /** Creates the checkers of a data group. It is called once for each group. */
  observersOf(group: GroupId): readonly Observer[];
}

/** Raft group 0, which holds the metadata. In a cluster without data groups it also holds all messages. */
export const GROUP: GroupId = groupId(0);

/** Old data has data groups from this feature level on. */
const GROUPS_LEVEL = 3;

interface SimNode {
  readonly id: NodeId;
  readonly disk: SimulatedDisk;
  readonly clocks: NodeClocks;
  process: NodeProcess | undefined;
  server?: ProcessServer | undefined;
  /** The number of processes started on the node so far. */
  processes: number;
  view: NodeView | undefined;
  /** The membership that each of the node's replicas used when its last process ended. */
  readonly lastMemberships: Map<GroupId, Membership | undefined>;
  /** The disk's count of injected errors when the current process started. */
  injectedBefore: number;
}

/** A node process that stopped by itself with a fatal error. */
export interface FatalExit {
  readonly node: NodeId;
  readonly reason: string;
  readonly atMs: number;
  /** The number of disk errors injected since the process started. */
  readonly injected: number;
}

/** A backup that succeeded: when it began, in true time, and the log index of each group's snapshot. */
export interface TakenBackup {
  readonly beganMs: number;
  readonly indexes: ReadonlyMap<GroupId, number>;
  /** Undefined unless all snapshots were read. */
  contents: Backup | undefined;
}

/** Owns the nodes, disks and network of a simulation and exposes the operations that faults use. */
export class SimCluster {
  readonly world: World = new World();
  readonly network: SimNetwork;
  readonly random: Prng;
  /** Fatal errors that no injected fault explains. */
  readonly fatalExits: FatalExit[] = [];
  readonly backups: TakenBackup[] = [];
  /** Called when a node stops by itself. Returns true if an injected fault explains it. */
  onFatalExit: ((exit: FatalExit) => boolean) | undefined;
  /** Called within the step in which a leader has applied an entry. */
  readonly commitListeners: Set<(group: GroupId, entry: Entry) => void> = new Set();
  /** Creates the engine of each process. A scripted test replaces it to change the engine's settings or ports. */
  createEngine: ProcessHost["createEngine"] = (...args) => new NodeEngine(...args);
  /** One line per event, for reading and for comparing runs. */
  readonly trace: string[] = [];
  readonly #options: ClusterOptions;
  readonly #observers: readonly Observer[];
  /** The observers that implement `stepped` and `applied`, respectively. Most implement neither. */
  readonly #steppers: readonly Observer[];
  readonly #appliers: readonly Observer[];
  readonly #nodes = new Map<NodeId, SimNode>();
  readonly #initialMembers: readonly NodeId[];
  readonly #retired = new Set<NodeId>();
  readonly #withOlderRelease = new Set<NodeId>();
  /** If set, the initial members that start from now on act as the release of this earlier feature level. */
  pinnedLevel: number | undefined;
  readonly #dataGroups = new Map<GroupId, DataGroupObservers>();
  #layout: Layout | undefined;

  constructor(options: ClusterOptions) {
    assertWriterRanges();
    this.#options = options;
    this.#observers = options.observers ?? [];
    this.#steppers = this.#observers.filter((each) => each.stepped !== undefined);
    this.#appliers = this.#observers.filter((each) => each.applied !== undefined);
    this.random = new Prng(options.seed);
    this.network = new SimNetwork(this.world, this.random.fork().nextU32());
    if (options.network !== undefined) this.network.faults = options.network;
    for (let i = 1; i <= options.nodes; i++) this.#addNode(nodeId(i));
    this.#initialMembers = this.ids;
  }

  #addNode(id: NodeId): void {
    const random = this.random.fork();
    const schedule = (delayMs: number, task: () => void): void =>
      this.world.schedule(delayMs, task);
    const disk = new SimulatedDisk({ schedule, random }, this.#options.diskFaults);
    const clocks = new NodeClocks(this.#options.clocks?.[id - 1] ?? TRUE_CLOCK);
    this.#nodes.set(id, {
      id,
      disk,
      clocks,
      process: undefined,
      processes: 0,
      view: undefined,
      lastMemberships: new Map(),
      injectedBefore: 0,
    });
  }

  /** The current and joining members of the cluster. */
  get ids(): NodeId[] {
    return [...this.#nodes.keys()].filter((id) => !this.#retired.has(id));
  }

  /** Adds a machine with an empty disk and no process, which will join the existing cluster. */
  addMachine(): NodeId {
    const id = nodeId(Math.max(...this.#nodes.keys()) + 1);
    this.#addNode(id);
    return id;
  }

  /** Marks the node as removed from the cluster. It can still be started, as an operator might do by mistake. */
  retire(id: NodeId): void {
    this.#retired.add(id);
  }

  isUp(id: NodeId): boolean {
    return this.#node(id).process !== undefined;
  }

  /** Whether the node's current or last process was pinned to an earlier feature level. */
  hasOlderRelease(id: NodeId): boolean {
    return this.#withOlderRelease.has(id);
  }

  isPaused(id: NodeId): boolean {
    return this.#node(id).process?.isPaused === true;
  }

  startAll(): void {
    for (const id of this.ids) if (!this.isUp(id)) this.start(id);
  }

  /** Starts the node's process on the current contents of its disk. */
  start(id: NodeId): void {
    const node = this.#node(id);
    assert(node.process === undefined, "the node is already running");
    this.log(id, "start");
    if (this.pinnedLevel === undefined) this.#withOlderRelease.delete(id);
    else if (this.#initialMembers.includes(id)) this.#withOlderRelease.add(id);
    const { disk, clocks } = node;
    node.server = this.#options.serverOf?.(id);
    const process: NodeProcess = new NodeProcess({
      ports: node.server?.ports,
      pool: this.#options.pooling && new OverwritingPool(),
      world: this.world,
      network: this.network,
      disk,
      clocks,
      random: this.random.fork(),
      config: this.configOf(id),
      events: this.#eventsOf(node),
      createEngine: this.createEngine,
      sleeps: this.#options.sleeps === true,
      checksScheduling: this.#observers.length > 0,
      stepped: () => this.#notifyStepped(node),
      reachedCrashPoint: (kind) => {
        if (node.process === process) this.crash(id, kind);
      },
    });
    node.process = process;
    node.processes += 1;
    node.view = undefined;
    node.injectedBefore = disk.injected;
    for (const observer of this.#observers) observer.started?.(id);
    this.network.attach(id, process.receiver);
    node.server?.start(process);
    process.open();
  }

  /** Kills the node's process. A `power` crash may also lose unsynced data. */
  crash(id: NodeId, kind: CrashKind): void {
    const node = this.#node(id);
    if (node.process === undefined) return;
    this.log(id, `crash (${kind})`);
    this.#end(node, kind);
  }

  /** Schedules a crash just before the process's `effect`th disk or network request from now. */
  crashAtEffect(id: NodeId, effect: number, kind: CrashKind): void {
    this.#node(id).process?.arm(effect, kind);
  }

  /** Suspends the process. When it resumes, it is unaware of the pause. */
  pause(id: NodeId): void {
    const { process } = this.#node(id);
    if (process === undefined) return;
    this.log(id, "pause");
    process.pause();
  }

  resume(id: NodeId): void {
    const { process } = this.#node(id);
    if (process === undefined || !process.isPaused) return;
    this.log(id, "resume");
    process.resume();
  }

  /** Returns the node's current process, for example to stall it or to cancel a scheduled crash. */
  process(id: NodeId): NodeProcess | undefined {
    return this.#node(id).process;
  }

  /** Erases the disk of a stopped node, or one directory on it. */
  wipe(id: NodeId, folder = ""): void {
    this.log(id, `wipe ${folder}`);
    const node = this.#node(id);
    node.disk.wipe(folder);
    if (folder === "") node.lastMemberships.clear();
  }

  /**
   * Returns the membership that the node uses or will use after a restart; undefined if it has none or is in probation.
   */
  membershipOf(id: NodeId, group: GroupId = GROUP): Membership | undefined {
    const status = this.replica(id, group)?.raft.status();
    if (status === undefined) {
      const isDropped = group !== GROUP && this.process(id)?.engine.phase === "running";
      return isDropped ? undefined : this.#node(id).lastMemberships.get(group);
    }
    return status.probation ? undefined : status.membership;
  }

  disk(id: NodeId): SimulatedDisk {
    return this.#node(id).disk;
  }

  image(id: NodeId): DiskImage {
    return this.#node(id).disk.image();
  }

  /** Returns the client endpoint of the node's engine, or undefined while the node is down. */
  engine(id: NodeId): EngineEndpoint | undefined {
    return this.#node(id).process?.endpoint;
  }

  replica(id: NodeId, group: GroupId = GROUP): Replica | undefined {
    return this.#node(id).process?.engine.replica(group);
  }

  /** Whether the cluster has data groups, or will have them after its migration. */
  get hasGroups(): boolean {
    return this.#options.groups !== undefined;
  }

  /** Whether the processes that start now found data groups. */
  get hasPlanner(): boolean {
    return this.hasGroups && (this.pinnedLevel ?? GROUPS_LEVEL) >= GROUPS_LEVEL;
  }

  /** The newest layout that any node has applied. Undefined while the cluster has no data groups. */
  get layout(): Layout | undefined {
    return this.#layout;
  }

  /** Group 0 and the data groups that are active in the newest layout. */
  get activeGroups(): GroupId[] {
    const active = this.#layout?.groups.filter(({ state }) => state === "active") ?? [];
    return [GROUP, ...active.map(({ id }) => id)];
  }

  /** Returns the running replicas of a group as observers see them. */
  views(group: GroupId = GROUP): NodeView[] {
    const views: NodeView[] = [];
    for (const node of this.#nodes.values()) {
      const view = group === GROUP ? viewOf(node) : this.#dataViewOf(node, group);
      if (view !== undefined) views.push(view);
    }
    return views;
  }

  /** Returns the reading of the node's monotonic clock. */
  monotonicMs(id: NodeId): MonotonicMs {
    return this.#node(id).clocks.monotonic(this.world.nowMs);
  }

  /** Reads a node's wall clock. */
  wallMs(id: NodeId): number {
    return this.#node(id).clocks.wall(this.world.nowMs);
  }

  /** Steps a node's wall clock forwards or backwards. */
  jumpClock(id: NodeId, byMs: number): void {
    this.log(id, `wall clock jumps by ${byMs} ms`);
    this.#node(id).clocks.jump(byMs);
  }

  /** Returns the leader with the highest term, if there is one. */
  leader(group: GroupId = GROUP): NodeId | undefined {
    let best: { readonly id: NodeId; readonly term: number } | undefined;
    for (const [id, node] of this.#nodes) {
      const role = node.process?.engine.replica(group)?.role;
      if (role?.role !== "leader" || (best !== undefined && best.term > role.term)) continue;
      best = { id, term: role.term };
    }
    return best?.id;
  }

  /** Returns the replica of the leader with the highest term, if there is one. */
  leadingReplica(group: GroupId = GROUP): Replica | undefined {
    const leader = this.leader(group);
    return leader === undefined ? undefined : this.replica(leader, group);
  }

  /** Runs until a node is leader and has applied the entry that initialises the cluster (and sets its secret). */
  awaitLeader(limitMs: number): NodeId {
    const ready = (): boolean => {
      const id = this.leader();
      return id !== undefined && this.replica(id)?.machine.secret !== undefined;
    };
    assert(this.world.runUntil(ready, limitMs), "no leader was elected within the time limit");
    return must(this.leader(), "a leader");
  }

  notifyAged(age: Age): void {
    this.log(undefined, `aged to ${JSON.stringify(age)}`);
    for (const observer of [...this.#observers, ...this.#dataGroups.values()]) observer.aged?.(age);
  }

  log(id: NodeId | undefined, what: string): void {
    this.trace.push(`${this.world.nowMs} ${id ?? "-"} ${what}`);
  }

  #node(id: NodeId): SimNode {
    return must(this.#nodes.get(id), "a node of the cluster");
  }

  configOf(id: NodeId): NodeConfig {
    const options = this.#options;
    const { walSegmentBytes = 256 * 1024 } = options;
    return {
      id,
      clusterId: new Uint8Array(16).fill(7),
      initialMembers: this.#initialMembers,
      joins: !this.#initialMembers.includes(id),
      ...(this.hasOlderRelease(id) && { pinnedLevel: this.pinnedLevel }),
      ...(options.namesMembers === true && {
        addresses: this.#initialMembers.map((each) => ({ id: each, address: `sim://${each}` })),
      }),
      bootstrap: options.bootstrap ?? false,
      electsEarly: false,
      containsFaults: false,
      raft: options.pooling ?? {},
      limits: {
        waitingPollsMax: 10_000,
        proposedBytesMax: 16 * 1024 * 1024,
        checkpointEveryBytes: options.checkpointEveryBytes ?? 64 * 1024,
        slowSyncMs: 600,
        pacing: options.pacing,
        // An entry must fit into half a segment together with its match vector.
        batchBytesMax: walSegmentBytes / 2 - 1024,
        ...(options.memoryBytes !== undefined && { memoryBytesMax: options.memoryBytes }),
        ...(options.drainWindows !== undefined && { drainWindows: options.drainWindows }),
      },
      store: {
        retainedBytesMax: options.retainedBytesMax ?? 64 * 1024,
        cacheBytesMax: options.cacheBytesMax ?? 64 * 1024,
        ...(options.reserveBytes !== undefined && { reserveBytes: options.reserveBytes }),
        // Allow compaction immediately, so that it happens in short runs.
        sparseObservationMs: 0,
        erasureIntervalMs: options.erasureIntervalMs ?? Number.POSITIVE_INFINITY,
        scrubDelayMs: options.scrub?.delayMs ?? Number.POSITIVE_INFINITY,
        scrubIntervalMs: options.scrub?.intervalMs ?? Number.POSITIVE_INFINITY,
      },
      walSegmentBytes,
      walSyncMode: () => "dsync",
      requestTimeoutMs: options.requestTimeoutMs ?? 5_000,
      callsMax: 10_000,
      clientUrl: () => `sim://${id}`,
      conditions: undefined,
      nodeInfo: () => "",
      ...options.groups?.configOf(id),
      ...(!this.hasPlanner && { placement: { isDisabled: true } }),
    };
  }

  #eventsOf(node: SimNode): NodeEvents {
    const { id } = node;
    return {
      fatal: (reason) => this.#onFatal(node, reason),
      openRejected: (rejection) => this.#onFatal(node, `rejected: ${rejection.kind}`),
      log: (_level, event, fields) => this.log(id, `${event} ${JSON.stringify(fields)}`),
      roleChanged: (group, state) => {
        const where = group === GROUP ? "" : ` in group ${group}`;
        this.log(id, `${state.role} of term ${state.term}, leader ${state.leader}${where}`);
      },
      applied: (group, entry, machine) => this.#notifyApplied(node, group, entry, machine),
      members: () => undefined,
      served: () => undefined,
      checkpointing: () => undefined,
    };
  }

  #notifyApplied(node: SimNode, group: GroupId, entry: Entry, machine: QueueMachine): void {
    node.server?.applied(machine);
    for (const listener of this.commitListeners) {
      if (this.leader(group) === node.id) listener(group, entry);
    }
    if (group !== GROUP) {
      const view = must(this.#dataViewOf(node, group), "the replica that applied an entry");
      this.#observersOf(group).applied(view, entry, machine);
      return;
    }
    if ((machine.layout?.version ?? 0) > (this.#layout?.version ?? 0)) {
      this.#layout = node.process?.engine.layout;
      this.log(node.id, describeLayout(must(this.#layout, "a valid layout")));
    }
    for (const observer of this.#appliers) observer.applied?.(node, entry, machine);
  }

  #observersOf(group: GroupId): DataGroupObservers {
    let observers = this.#dataGroups.get(group);
    if (observers === undefined) {
      observers = new DataGroupObservers(group, this.#options.groups?.observersOf(group) ?? []);
      this.#dataGroups.set(group, observers);
    }
    return observers;
  }

  #dataViewOf(node: SimNode, group: GroupId): NodeView | undefined {
    const replica = node.process?.engine.replica(group);
    return replica === undefined ? undefined : this.#observersOf(group).viewOf(node.id, replica);
  }

  #notifyStepped(node: SimNode): void {
    for (const replica of node.process?.engine.replicas() ?? []) {
      if (replica.group === GROUP) continue;
      const observers = this.#observersOf(replica.group);
      observers.stepped(observers.viewOf(node.id, replica), this.world.nowMs);
    }
    if (this.#steppers.length === 0) return;
    const view = viewOf(node);
    if (view === undefined) return;
    for (const observer of this.#steppers) observer.stepped?.(view, this.world.nowMs);
  }

  #onFatal(node: SimNode, reason: string): void {
    if (node.process === undefined) return;
    this.log(node.id, `died: ${reason}`);
    const injected = node.disk.injected - node.injectedBefore;
    const exit = { node: node.id, reason, atMs: this.world.nowMs, injected };
    this.#end(node, "process");
    if (this.onFatalExit?.(exit) !== true) this.fatalExits.push(exit);
  }

  /** Ends the node's process. After a power loss, its peers do not see their connections close. */
  #end(node: SimNode, kind: CrashKind): void {
    for (const group of [GROUP, ...this.#dataGroups.keys()]) {
      node.lastMemberships.set(group, this.membershipOf(node.id, group));
    }
    node.process?.end();
    node.process = undefined;
    node.view = undefined;
    this.network.detach(node.id, kind === "power");
    node.disk.crash(kind);
    node.server?.ended(kind);
  }
}

/** Describes a layout for the trace, for example "layout 7: 1=[1 2 4 -3] 2=[2 founding]". */
function describeLayout({ version, groups }: Layout): string {
  const placements = groups.map(({ id, nodes, leaving, state }) => {
    const words = [...nodes, ...leaving.map((node) => `-${node}`)];
    return `${id}=[${words.join(" ")}${state === "active" ? "" : ` ${state}`}]`;
  });
  return `layout ${version}: ${placements.join(" ")}`;
}

function viewOf(node: SimNode): NodeView | undefined {
  const replica = node.process?.engine.replica(GROUP);
  if (replica === undefined) return undefined;
  if (node.view?.replica !== replica) {
    node.view = { id: node.id, process: node.processes, replica };
  }
  return node.view;
}
