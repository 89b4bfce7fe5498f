/**
 * The real engine without a process, a disk, a network or a clock of its own: one node, or some that talk to each
 * other, for tests of everything that stands on a broker. Files are in memory, frames arrive at once, and time stands
 * still until it is moved on, so that a test is as quick as its work and the same at every run. Where time stands still
 * a follower's copy stays old, too: it hears of a change with the leader's next heartbeat.
 */
import {
  assert,
  type MonotonicMs,
  monotonic,
  must,
  type NodeId,
  nodeId,
  Prng,
  type WallTimeMs,
  wallTime,
} from "@kqueuey/base";
import type { NodeEngine, ServedCall } from "@kqueuey/replica";
import type { Broker } from "../broker/broker.ts";
import { CATALOGUE } from "../broker/queue-directory.ts";
import { nodeCrc32 } from "../host/crc32.ts";
import { MemoryNode, testEngineConfig } from "./memory-node.ts";
import { MemoryTime } from "./memory-time.ts";

export interface MemoryClusterOptions {
  /** 1 by default. */
  readonly nodes?: number;
  /** What the wall clock shows when the constructor returns, ms; more where votes were split at first. */
  readonly startMs?: number;
  /** Whatever is left to chance follows from it; 1 by default. */
  readonly seed?: number;
  /** Where clients reach a node; nowhere by default. */
  readonly clientUrl?: (node: number) => string;
  /** How long a call waits for a leader; longer than any test by default. */
  readonly requestTimeoutMs?: number;
  /** Told of requests that a node answered for another one, if they have an id. */
  readonly served?: (node: number, call: ServedCall) => void;
}

const TICK_MS = 10;
/** Enough for most nodes to elect a leader, and for all to hear what it did first. */
const ELECTION_MS = 2_000;
/** A heartbeat apart. */
const FIRST_STEP_MS = 100;
const CHANGE_MS_MAX = 60_000;
/** A jump is made in so many steps at most, so that most of what falls due on the way happens in its order. */
const STEPS_MAX = 500;
/** Followers that hear nothing for longer call an election. */
const STEP_OF_SEVERAL_MS = 200;
/** Far more turns than any call needs: the engine turns on the spot. */
const TURNS_MAX = 100_000;

export class MemoryCluster {
  readonly nodes: readonly MemoryNode[];
  readonly time: MemoryTime = new MemoryTime();
  readonly #startMs: number;
  #frames: (() => void)[] = [];
  #isAwake = false;
  #isTurning = false;

  /** It leads, and answers, when the constructor returns. */
  constructor(options: MemoryClusterOptions = {}) {
    const { nodes: count = 1, startMs = 1_700_000_000_000, seed = 1 } = options;
    this.#startMs = startMs - ELECTION_MS;
    const random = new Prng(seed);
    this.nodes = Array.from({ length: count }, (_, at) => this.#makeNode(at + 1, random, options));
    for (const { engine } of this.nodes) engine.open(this.#monotonicMs(), this.#wallMs());
    for (const node of this.nodes) this.#connect(node, this.nodes.slice(node.id));
    while (this.time.nowMs < ELECTION_MS || !this.hasLeader) {
      assert(this.time.nowMs < CHANGE_MS_MAX, "the nodes elected a leader");
      this.step(CHANGE_MS_MAX, FIRST_STEP_MS);
    }
  }

  /** The first node's. */
  get broker(): Broker {
    return this.node.broker;
  }

  /** The first node: there always is one. */
  get node(): MemoryNode {
    return must(this.nodes[0], "a cluster has a node");
  }

  get leader(): MemoryNode {
    return must(
      this.nodes.find((node) => node.leads),
      "one of the nodes leads",
    );
  }

  /** One that does not lead. */
  get follower(): MemoryNode {
    return must(
      this.nodes.find((node) => !node.leads),
      "one of the nodes follows",
    );
  }

  /** Every node that is up follows the same leader, and has what it needs to answer. */
  get hasLeader(): boolean {
    const up = this.nodes.filter((node) => node.isUp);
    const leader = up.find((node) => node.leads);
    return up.every(({ engine }) => {
      const replica = engine.replica(CATALOGUE);
      return replica?.role.leader === leader?.id && replica?.machine.secret !== undefined;
    });
  }

  /** Wall clock, ms. */
  nowMs(): number {
    return this.#wallMs();
  }

  /** Moves time on. What fell due by then has happened when it returns. */
  advance(ms: number): void {
    assert(ms >= 0, "time does not go back");
    const untilMs = this.time.nowMs + ms;
    const stepMs = this.stepFor(ms);
    while (this.time.nowMs < untilMs) this.step(untilMs, stepMs);
  }

  /** How far apart steps may be on a way of so many ms. */
  stepFor(ms: number): number {
    const even = Math.max(TICK_MS, Math.ceil(ms / STEPS_MAX));
    return this.nodes.length === 1 ? even : Math.min(even, STEP_OF_SEVERAL_MS);
  }

  /** Moves time on to the next timer, by `stepMs` and to `untilMs` at most; gives how many timers ran. */
  step(untilMs: number, stepMs: number = TICK_MS): number {
    const { nowMs, nextMs = untilMs } = this.time;
    const count = this.time.moveTo(Math.max(nowMs, Math.min(nowMs + stepMs, nextMs, untilMs)));
    this.#turn();
    return count;
  }

  /** The leader hands over, as a slow one does: another leads when it returns, and the old one follows. */
  changeLeader(): void {
    const before = this.leader;
    const untilMs = this.time.nowMs + CHANGE_MS_MAX;
    before.engine.handOver("loop-delay");
    while (this.nodes.every((node) => node === before || !node.leads)) {
      assert(this.time.nowMs < untilMs, "another node took over");
      this.step(untilMs);
    }
  }

  /** The node's process ends at once; the others see its connections close. */
  crash(node: MemoryNode): void {
    node.crash();
    for (const other of this.nodes) {
      if (other.isUp) other.engine.onPeerDown(nodeId(node.id), "main");
    }
    this.#wake();
  }

  /** The node's process starts again on what its disk holds. */
  restart(node: MemoryNode): void {
    node.start();
    node.engine.open(this.#monotonicMs(), this.#wallMs());
    this.#connect(
      node,
      this.nodes.filter((other) => other !== node && other.isUp),
    );
    this.#wake();
  }

  #connect(node: MemoryNode, others: readonly MemoryNode[]): void {
    for (const other of others) {
      node.engine.onPeerUp(nodeId(other.id), "main");
      other.engine.onPeerUp(nodeId(node.id), "main");
    }
  }

  /** Runs disks, network and engines until nothing is left to do at this moment. */
  #turn(): void {
    if (this.#isTurning) return;
    this.#isTurning = true;
    let turns = 0;
    do {
      assert(turns < TURNS_MAX, "the engine comes to rest while time stands still");
      turns += 1;
      this.#isAwake = false;
      for (const deliver of this.#frames.splice(0)) deliver();
      for (const node of this.nodes) {
        node.disk.run();
        if (node.isUp) node.engine.run(this.#monotonicMs(), this.#wallMs());
      }
    } while (this.#isAwake || this.#frames.length > 0 || this.#isWriting());
    this.#isTurning = false;
  }

  #isWriting(): boolean {
    return this.nodes.some(({ disk }) => disk.pending > 0);
  }

  /** Calls of one turn of the event loop are worked off together, as in a node. */
  #wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    if (!this.#isTurning) queueMicrotask(() => this.#turn());
  }

  #monotonicMs(): MonotonicMs {
    return monotonic(this.time.nowMs);
  }

  #wallMs(): WallTimeMs {
    return wallTime(this.#startMs + this.time.nowMs);
  }

  #makeNode(number: number, random: Prng, options: MemoryClusterOptions): MemoryNode {
    const { nodes: count = 1, requestTimeoutMs, clientUrl = () => "" } = options;
    const fail = (why: unknown): never => {
      throw new Error(`node ${number} ended: ${JSON.stringify(why)}`);
    };
    return new MemoryNode({
      config: testEngineConfig(number, count, {
        clientUrl: () => clientUrl(number),
        ...(requestTimeoutMs !== undefined && { requestTimeoutMs }),
      }),
      random,
      events: {
        fatal: fail,
        refused: fail,
        log: () => undefined,
        roleChanged: () => undefined,
        served: (call) => options.served?.(number, call),
      },
      broker: {
        clusterId: "memory",
        crc32: nodeCrc32,
        monotonicMs: () => this.#monotonicMs(),
        wallMs: () => this.#wallMs(),
        after: (delayMs, run) => this.time.after(delayMs, run),
      },
      wake: () => this.#wake(),
      send: (to, channel, chunks) => {
        const receiver = this.#engine(to);
        if (receiver === undefined) return false;
        const frame = new Uint8Array(Buffer.concat(chunks));
        this.#frames.push(() => {
          // A process that started meanwhile has connections of its own.
          if (this.#engine(to) === receiver) receiver.onFrame(nodeId(number), channel, frame);
        });
        return true;
      },
    });
  }

  /** Of the node's process, if there is one. */
  #engine(id: NodeId): NodeEngine | undefined {
    const node = must(this.nodes[id - 1], "nodes are numbered from 1");
    return node.isUp ? node.engine : undefined;
  }
}
