/**
 * An in-process cluster of one or more nodes that runs the real engine, for testing the APIs and clients above it.
 * Files are kept in memory, peer frames are delivered immediately, and time advances only when the test advances it, so
 * tests are fast and deterministic. While time is frozen, a follower's replica stays stale, because the follower learns
 * of a commit only with the leader's next heartbeat.
 */
import {
  assert,
  type GroupId,
  groupId,
  type MonotonicMs,
  monotonic,
  must,
  type NodeId,
  nodeId,
  Prng,
  type WallTimeMs,
  wallTime,
} from "@kqueuey/base";
import type { NodeConfig, NodeEngine, Replica, ServedCall } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { Broker } from "../broker/broker.ts";
import type { Host } from "../host/host-port.ts";
import { nodeHost } from "../host/node-host.ts";
import { MemoryNode, testEngineConfig } from "./memory-node.ts";
import { MemoryTime } from "./memory-time.ts";

/** Options for `MemoryCluster`. */
export interface MemoryClusterOptions {
  /** The number of nodes. Defaults to 1. */
  readonly nodes?: number;
  /** Founds the cluster at an earlier feature level, so that a test can write data for a migration. */
  readonly pinnedLevel?: number;
  /** Shortens the planner's waits, or disables it, which keeps all queues in group 0. */
  readonly placement?: NodeConfig["placement"];
  /** Shortens the times for which sealed partitions are kept. */
  readonly drainWindows?: NodeConfig["limits"]["drainWindows"];
  /** The wall-clock time when the constructor returns. It is later only if several elections in a row fail. */
  readonly startMs?: number;
  /** The disks from which the nodes start, in the order of their ids. They are empty by default. */
  readonly disks?: readonly MemoryNode["disk"][];
  /** The seed of all random decisions. Defaults to 1. */
  readonly seed?: number;
  /** The client URL of each node. Defaults to "". */
  readonly clientUrl?: (node: number) => string;
  /** How long a call waits for a leader. The default is longer than any test. */
  readonly requestTimeoutMs?: number;
  /** Called for each request with an id that a node served on behalf of another node. */
  readonly served?: (node: number, call: ServedCall) => void;
}

/** Carries one peer frame by calling `deliver` later. The frames from one node to another must stay in order. */
export type PeerNetwork = (deliver: () => void, from: number, to: number) => void;

const TICK_MS = 10;
/** Long enough to elect a leader, even after a split vote, and to found the data groups. */
const STARTUP_MS = 4_000;
/** One heartbeat interval. */
const HEARTBEAT_MS = 100;
const ELECTION_MS_MAX = 60_000;
/**
 * The maximum number of steps into which one `advance` is divided. Advancing in steps keeps most intermediate events in
 * their proper order.
 */
const STEPS_MAX = 500;
/** The longest step for a cluster of several nodes. It is just below the shortest election timeout, which is 600 ms. */
const MULTI_NODE_STEP_MS_MAX = 500;
/** The time in which nodes exchange heartbeats and reports after a pause. */
const RESUME_MS = 1_500;
/** Far more iterations than any call needs. Reaching it means that the engine is in a livelock. */
const ITERATIONS_MAX = 100_000;

/** Runs the nodes, their network and their clock. */
export class MemoryCluster {
  readonly time: MemoryTime = new MemoryTime();
  /** The nodes' host. Its random bytes have no seed, so a cluster on another's disks repeats no request id. */
  readonly host: Host = {
    ...nodeHost,
    monotonicMs: () => this.#monotonicMs(),
    wallMs: () => this.#wallMs(),
    after: (delayMs, run) => this.time.after(delayMs, run),
  };
  /**
   * Takes over the delivery of peer frames. Without it, the cluster finishes all background work before a caller
   * resumes, so the next call never races with that work. For a latency of 1 ms, assign
   * `(deliver) => cluster.time.after(1, deliver)`.
   */
  peerNetwork: PeerNetwork | undefined;
  /** The ids of the nodes whose engines do not run. Their connections stay open, as those of a paused process do. */
  readonly frozen: Set<number> = new Set();
  /** The error of every node's wall clock. A change steps the clocks while no time passes. */
  wallOffsetMs = 0;
  readonly #nodes: MemoryNode[];
  readonly #options: MemoryClusterOptions;
  readonly #random: Prng;
  readonly #startMs: number;
  #frames: (() => void)[] = [];
  #isAwake = false;
  #isRunning = false;

  /** When the constructor returns, the cluster serves calls, and all its groups are active and have a leader. */
  constructor(options: MemoryClusterOptions = {}) {
    const { nodes: count = 1, startMs = 1_700_000_000_000, seed = 1 } = options;
    this.#startMs = startMs - STARTUP_MS;
    this.#options = options;
    this.#random = new Prng(seed);
    this.#nodes = Array.from({ length: count }, (_, at) => this.#makeNode(at + 1, count, false));
    for (const { engine } of this.nodes) engine.open(this.#monotonicMs(), this.#wallMs());
    for (const node of this.nodes) this.#connect(node, this.nodes.slice(node.id));
    const groups = options.placement?.isDisabled === true ? 0 : count;
    const hasStarted = (): boolean =>
      this.isServing && this.nodes.every(({ engine }) => activeGroups(engine).length >= groups);
    this.advanceUntil("all groups are active and have a leader", hasStarted);
    // The nodes are idle now, so the longest steps are the cheapest way to the promised time.
    while (this.time.nowMs < STARTUP_MS) this.step(STARTUP_MS, this.stepMsMax);
  }

  /** All nodes, including crashed ones, in the order of their ids. */
  get nodes(): readonly MemoryNode[] {
    return this.#nodes;
  }

  /** The first node's broker. */
  get broker(): Broker {
    return this.node.broker;
  }

  /** The first node. */
  get node(): MemoryNode {
    return must(this.nodes[0], "a cluster has a node");
  }

  get leader(): MemoryNode {
    return must(
      this.nodes.find((node) => node.leads),
      "the cluster has a leader",
    );
  }

  /** The leader of a group. Of two nodes that both claim to lead it, this is the one with the later term. */
  leaderOf(group: number): MemoryNode {
    const termOf = (node: MemoryNode): number => {
      const replica = node.isUp ? node.engine.replica(groupId(group)) : undefined;
      return replica?.isLeader === true ? replica.role.term : 0;
    };
    const [leader] = this.nodes
      .filter((node) => termOf(node) > 0)
      .sort((one, other) => termOf(other) - termOf(one));
    return must(leader, `group ${group} has a leader`);
  }

  /** Any node that is not the leader. */
  get follower(): MemoryNode {
    return must(
      this.nodes.find((node) => !node.leads),
      "the cluster has a follower",
    );
  }

  /** Whether every running node follows the same leader and has the state that it needs to serve calls. */
  get hasLeader(): boolean {
    const up = this.nodes.filter((node) => node.isUp);
    const leader = up.find((node) => node.leads);
    return up.every(({ engine }) => {
      const replica = engine.replica(METADATA_GROUP);
      return replica?.role.leader === leader?.id && replica?.machine.secret !== undefined;
    });
  }

  /** Whether `hasLeader` holds, and every running node can also reach the leader of every active data group. */
  get isServing(): boolean {
    const isLed = (engine: NodeEngine, group: GroupId): boolean => {
      const leader = engine.leaderOf(group);
      return leader !== 0 && this.#engine(leader)?.replica(group)?.isServing === true;
    };
    const reachesGroups = ({ engine }: MemoryNode): boolean =>
      activeGroups(engine).every((group) => engine.isMetadataCurrent && isLed(engine, group));
    return this.hasLeader && this.nodes.filter((node) => node.isUp).every(reachesGroups);
  }

  /** The time until the next deadline or schedule of any queue. */
  get untilWorkMs(): number {
    const leaders = this.#replicas().filter(({ isLeader }) => isLeader);
    if (!this.isServing || leaders.some(({ machine }) => machine.pending())) return 0;
    return Math.floor(Math.min(...leaders.map((replica) => replica.untilWorkMs())));
  }

  /** A number that changes whenever a replica applies an entry. */
  get appliedEntries(): number {
    return this.#replicas().reduce((sum, { raft }) => sum + raft.status().applied, 0);
  }

  /** The simulated wall clock. */
  nowMs(): number {
    return this.#wallMs();
  }

  /** Advances time. Everything that is due by then has happened when it returns. */
  advance(ms: number): void {
    assert(ms >= 0, "time only moves forward");
    const untilMs = this.time.nowMs + ms;
    const stepMs = this.stepFor(ms);
    while (this.time.nowMs < untilMs) this.step(untilMs, stepMs);
  }

  /** Advances time until `condition` holds. It throws an error that names `what` if that takes more than `withinMs`. */
  advanceUntil(what: string, condition: () => boolean, withinMs: number = ELECTION_MS_MAX): void {
    const untilMs = this.time.nowMs + withinMs;
    while (!condition()) {
      assert(this.time.nowMs < untilMs, what);
      this.step(untilMs, HEARTBEAT_MS);
    }
  }

  /** The step size to use for advancing by `ms`. */
  stepFor(ms: number): number {
    return Math.min(Math.max(TICK_MS, Math.ceil(ms / STEPS_MAX)), this.stepMsMax);
  }

  /**
   * Advances to the next timer, but by at most `stepMs` and not beyond `untilMs`. Returns the number of timers that
   * ran.
   */
  step(untilMs: number, stepMs: number = TICK_MS): number {
    // A call that was made before this step must start before the time advances.
    if (this.#isAwake) this.#runUntilIdle();
    const { nowMs, nextMs = untilMs } = this.time;
    const count = this.time.moveTo(Math.max(nowMs, Math.min(nowMs + stepMs, nextMs, untilMs)));
    this.#runUntilIdle();
    return count;
  }

  /** Like `step`, for any length. Nodes that take it for a pause have heard each other again when it returns. */
  jump(ms: number): void {
    const untilMs = Math.min(this.time.nowMs + ms, this.time.nextMs ?? Number.POSITIVE_INFINITY);
    this.step(untilMs, Math.max(this.stepMsMax, untilMs - this.time.nowMs - RESUME_MS));
    while (this.time.nowMs < untilMs) this.step(untilMs, this.stepMsMax);
  }

  /**
   * Transfers leadership, as an overloaded leader does. When it returns, another node is the leader and the old one is
   * a follower.
   */
  changeLeader(): void {
    const before = this.leader;
    const untilMs = this.time.nowMs + ELECTION_MS_MAX;
    before.engine.stepDown("loop-delay");
    while (this.nodes.every((node) => node === before || !node.leads)) {
      assert(this.time.nowMs < untilMs, "another node became the leader");
      this.step(untilMs);
    }
  }

  /**
   * Asks the leaders of the data groups to hand over to `node`, which must have a replica of each. Returns true if it
   * already leads them all.
   */
  gatherLeadership(node: MemoryNode): boolean {
    const missing = activeGroups(node.engine).filter(
      (group) => node.engine.replica(group)?.isServing !== true,
    );
    for (const { engine } of this.nodes.filter((other) => other !== node && other.isUp)) {
      for (const group of missing)
        engine.schedule(() => engine.replica(group)?.raft.transferLeadership(nodeId(node.id)));
    }
    return missing.length === 0;
  }

  /** Crashes the node's process. The other nodes see its connections close. */
  crash(node: MemoryNode): void {
    node.crash();
    for (const other of this.nodes) {
      if (other.isUp) other.engine.onPeerDown(nodeId(node.id), "main");
    }
    this.#wake();
  }

  /** Restarts the node's process from the contents of its disk. `changes` apply to that process only. */
  restart(node: MemoryNode, changes?: Partial<NodeConfig>): void {
    node.start(changes);
    node.engine.open(this.#monotonicMs(), this.#wallMs());
    this.#connect(
      node,
      this.nodes.filter((other) => other !== node && other.isUp),
    );
    this.#wake();
  }

  /**
   * Adds a node with the next id. When it returns, the node is a member of group 0. The planner gives it replicas of
   * data groups as time advances.
   */
  addNode(): MemoryNode {
    const id = nodeId(this.nodes.length + 1);
    const others = this.nodes.filter((other) => other.isUp);
    const node = this.#makeNode(id, id, true);
    this.#nodes.push(node);
    node.engine.open(this.#monotonicMs(), this.#wallMs());
    this.#connect(node, others);
    const kind = "add-learner";
    this.advanceUntil(`node ${id} has joined`, () => {
      // The leader rejects the change while another one is in progress, and once the node is a member.
      const engine = this.nodes.find((each) => each.leads)?.engine;
      engine?.schedule(() => engine.replica(METADATA_GROUP)?.raft.changeMembership([{ kind, id }]));
      return node.engine.replica(METADATA_GROUP)?.machine.secret !== undefined;
    });
    return node;
  }

  /** The longest step that does not look like a pause to the nodes. */
  get stepMsMax(): number {
    return this.nodes.length === 1 ? Number.POSITIVE_INFINITY : MULTI_NODE_STEP_MS_MAX;
  }

  #replicas(): Replica[] {
    return this.nodes.flatMap((node) => (node.isUp ? [...node.engine.replicas()] : []));
  }

  #connect(node: MemoryNode, others: readonly MemoryNode[]): void {
    for (const other of others) {
      node.engine.onPeerUp(nodeId(other.id), "main");
      other.engine.onPeerUp(nodeId(node.id), "main");
    }
  }

  /** Runs the disks, the network and the engines until there is no more work at the current time. */
  #runUntilIdle(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    let iterations = 0;
    do {
      assert(iterations < ITERATIONS_MAX, "the engine becomes idle while time is frozen");
      iterations += 1;
      this.#isAwake = false;
      for (const deliver of this.#frames.splice(0)) deliver();
      for (const node of this.nodes) {
        node.disk.run();
        if (node.isUp && !this.frozen.has(node.id))
          node.engine.run(this.#monotonicMs(), this.#wallMs());
      }
    } while (this.#isAwake || this.#frames.length > 0 || this.#isWriting());
    this.#isRunning = false;
  }

  #isWriting(): boolean {
    return this.nodes.some(({ disk }) => disk.pending > 0);
  }

  /** Schedules a run. As in a real node, the calls of one event-loop iteration are processed together. */
  #wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    if (!this.#isRunning) queueMicrotask(() => this.#runUntilIdle());
  }

  #monotonicMs(): MonotonicMs {
    return monotonic(this.time.nowMs);
  }

  #wallMs(): WallTimeMs {
    return wallTime(this.#startMs + this.time.nowMs + this.wallOffsetMs);
  }

  #makeNode(number: number, count: number, joins: boolean): MemoryNode {
    const options = this.#options;
    const { placement, pinnedLevel, requestTimeoutMs, clientUrl = () => "" } = options;
    const fail = (reason: unknown): never => {
      throw new Error(`node ${number} stopped with a fatal error: ${JSON.stringify(reason)}`);
    };
    return new MemoryNode({
      config: testEngineConfig(number, count, {
        joins,
        clientUrl: () => clientUrl(number),
        limits: { drainWindows: options.drainWindows, ...testEngineConfig(number, count).limits },
        ...(placement !== undefined && { placement }),
        ...(pinnedLevel !== undefined && { pinnedLevel }),
        ...(requestTimeoutMs !== undefined && { requestTimeoutMs }),
      }),
      disk: options.disks?.[number - 1],
      random: this.#random,
      events: {
        fatal: fail,
        openRejected: fail,
        log: () => undefined,
        roleChanged: () => undefined,
        members: () => undefined,
        checkpointing: () => undefined,
        served: (call) => options.served?.(number, call),
      },
      host: this.host,
      urlOfNode: clientUrl,
      wake: () => this.#wake(),
      send: (to, channel, chunks) => {
        const receiver = this.#engine(to);
        if (receiver === undefined) return false;
        const frame = new Uint8Array(Buffer.concat(chunks));
        const deliver = (): void => {
          // Drop the frame if the receiver has restarted, because a new process has new connections.
          if (this.#engine(to) === receiver) receiver.onFrame(nodeId(number), channel, frame);
        };
        if (this.peerNetwork === undefined) this.#frames.push(deliver);
        else this.peerNetwork(deliver, number, to);
        return true;
      },
    });
  }

  /** The node's engine, or undefined while the node is down. */
  #engine(id: NodeId): NodeEngine | undefined {
    const node = must(this.nodes[id - 1], "nodes are numbered from 1");
    return node.isUp ? node.engine : undefined;
  }
}

/** The data groups that take queues, according to the node's copy of the layout. */
function activeGroups({ layout }: NodeEngine): readonly GroupId[] {
  return (layout?.groups ?? []).filter(({ state }) => state === "active").map(({ id }) => id);
}
