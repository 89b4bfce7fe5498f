/**
 * Runs a Raft group under a random fault schedule: message loss, duplication and reordering, crashes that lose unsynced
 * writes, restarts, wiped and restored disks, membership changes, leadership transfers and snapshots. The seed
 * determines the run. After the fault phase everything heals, and the group must make progress again.
 */
import { encodeUtf8, logIndex, monotonic, must, type NodeId, nodeId, Prng } from "@kqueuey/base";
import { bootstrapMembership, type RaftConfig, raftConfig } from "../src/index.ts";
import type { RaftMessage } from "../src/message.ts";
import type { ReadState, Ready } from "../src/ready.ts";
import type { MemberChange } from "../src/results.ts";
import type { Entry } from "../src/types.ts";
import { SafetyChecker } from "./safety-checker.ts";
import {
  type Checkpoint,
  copyDisk,
  createDisk,
  type Disk,
  SimNode,
  vectorData,
} from "./sim-node.ts";
import { provablyStale } from "./stale-disks.ts";

/** The fault rates of one schedule, each in parts per thousand. */
export interface Faults {
  readonly lossPermille: number;
  readonly duplicatePermille: number;
  readonly crashPermille: number;
  /** The rate at which a node crashes and restarts right after sending a vote or an acknowledgement. */
  readonly bouncePermille: number;
  readonly wipePermille: number;
  readonly restorePermille: number;
  readonly membershipPermille: number;
  readonly transferPermille: number;
  readonly disconnectPermille: number;
  readonly partitionPermille: number;
  readonly compactPermille: number;
  /** The rate at which a delivered message is batched with the next event instead of being processed at once. */
  readonly batchPermille: number;
  /** The largest normal clock step. */
  readonly tickMs: number;
}

export interface ScheduleOptions {
  readonly seed: number;
  readonly steps: number;
}

/** Counts what happened in a run, so that a test can check that faults were actually exercised. */
export interface ScheduleReport {
  readonly committed: number;
  readonly leaders: number;
  readonly crashes: number;
  readonly wipes: number;
  readonly restores: number;
  readonly snapshots: number;
  readonly changes: number;
  readonly reads: number;
}

/** Thrown when the group makes no progress although all faults are healed. */
export class LivenessViolation extends Error {
  override readonly name = "LivenessViolation";
}

interface Flight {
  readonly message: RaftMessage;
}

interface Transfer {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly checkpoint: Checkpoint;
}

const IDS = 7;
const MESSAGES_MAX = 400;
const FAULT_FREE_ROUNDS = 32;

export class Schedule {
  readonly #random: Prng;
  readonly #options: ScheduleOptions;
  readonly #faults: Faults;
  readonly #checker = new SafetyChecker();
  readonly #nodes: SimNode[] = [];
  /** Disk copies that may be restored later. */
  readonly #copies = new Map<NodeId, Disk>();
  /** The nodes that run on a restored disk, with the incarnation that is no longer valid. */
  readonly #restored = new Map<NodeId, number>();
  readonly #config: Omit<RaftConfig, "id">;
  readonly #partitioned = new Set<NodeId>();
  #flights: Flight[] = [];
  /** The node that has just sent a vote or an acknowledgement and will crash next. */
  #bouncing: NodeId | undefined;
  #transfers: Transfer[] = [];
  #nowMs = 1_000;
  #proposals = 0;
  #contexts = 0;
  #counts = { crashes: 0, wipes: 0, restores: 0, snapshots: 0, changes: 0, reads: 0 };

  constructor(options: ScheduleOptions) {
    this.#options = options;
    const random = new Prng(options.seed);
    this.#random = random;
    this.#faults = drawFaults(random);
    const voters = random.between(3, 7);
    const heartbeatMs = random.between(20, 100);
    const electionTimeoutMinMs = heartbeatMs * random.between(2, 6);
    this.#config = {
      ...raftConfig(nodeId(1)),
      heartbeatMs,
      electionTimeoutMinMs,
      electionTimeoutMaxMs: electionTimeoutMinMs * 2,
      frameBytesMax: random.between(40, 400),
      windowBytesMax: 1_000,
      windowEntriesMax: random.between(1, 20),
      tailBytesMax: random.between(0, 600),
      readBytesMax: 500,
      applyBytesMax: random.between(50, 500),
      promotionLagEntriesMax: random.between(0, 5),
    };
    const ids = Array.from({ length: voters }, (_, at) => nodeId(at + 1));
    for (let at = 1; at <= IDS; at++) {
      const id = nodeId(at);
      const member = at <= voters;
      const disk = createDisk(member ? bootstrapMembership(ids) : undefined, random.between(1, 99));
      this.#nodes.push(this.#createNode(id, disk));
    }
    for (const node of this.#nodes) node.start(this.#nowMs);
  }

  /** Runs the fault phase and then heals the group. Throws on any safety or liveness violation. */
  run(): ScheduleReport {
    for (let step = 0; step < this.#options.steps; step++) this.#step();
    this.#heal();
    return {
      committed: this.#checker.committedIndex,
      leaders: this.#checker.leaderCount,
      ...this.#counts,
    };
  }

  #createNode(id: NodeId, disk: Disk): SimNode {
    const watcher = {
      onReady: (node: SimNode, ready: Ready): void => this.#checker.onReady(node, ready),
      onSend: (_: SimNode, message: RaftMessage): void => this.#send(message),
      onApply: (node: SimNode, entry: Entry): void => this.#checker.onApply(node, entry),
      onRead: (node: SimNode, read: ReadState): void => {
        this.#counts.reads += 1;
        this.#checker.onRead(node, read);
      },
    };
    const config = { ...this.#config, id };
    return new SimNode({ config, disk, random: this.#random.fork() }, watcher);
  }

  #send(message: RaftMessage): void {
    const isPromise = message.kind === "vote-response" || message.kind === "append-accepted";
    if (isPromise && this.#random.chance(this.#faults.bouncePermille, 1_000)) {
      this.#bouncing = message.from;
    }
    if (this.#random.chance(this.#faults.lossPermille, 1_000)) return;
    this.#flights.push({ message });
    // A full network drops the oldest message.
    if (this.#flights.length > MESSAGES_MAX) this.#flights.shift();
  }

  #step(): void {
    const random = this.#random;
    if (this.#bouncing !== undefined) {
      const node = this.#node(this.#bouncing);
      this.#bouncing = undefined;
      this.#crash(node);
      this.#restart(node);
    }
    const roll = random.between(1, 1_000);
    if (roll <= 500) this.#deliverOne();
    else if (roll <= 640) this.#finishOneWrite();
    else if (roll <= 800) this.#tickOne();
    else if (roll <= 900) this.#submitRequest();
    else if (roll <= 940) this.#moveData();
    else this.#injectFaults();
  }

  /** Delivers one message, usually the oldest, and sometimes duplicates it. */
  #deliverOne(): void {
    const random = this.#random;
    if (this.#flights.length === 0) return;
    const last = this.#flights.length - 1;
    const at = random.chance(3, 4) ? 0 : random.between(0, last);
    const flight = must(this.#flights[at], "flight");
    if (!random.chance(this.#faults.duplicatePermille, 1_000)) this.#flights.splice(at, 1);
    this.#deliver(flight.message);
  }

  #deliver(message: RaftMessage): void {
    if (this.#partitioned.has(message.from) !== this.#partitioned.has(message.to)) return;
    const node = this.#node(message.to);
    node.raft?.step(monotonic(this.#nowMs), message);
    if (!this.#random.chance(this.#faults.batchPermille, 1_000)) node.process();
  }

  #finishOneWrite(): void {
    const writers = this.#nodes.filter((node) => node.alive && node.pending.length > 0);
    if (writers.length > 0) this.#random.pick(writers).finishWrite();
  }

  #tickOne(): void {
    this.#nowMs += this.#random.chance(1, 20)
      ? this.#random.between(100, 900)
      : this.#random.between(0, this.#faults.tickMs);
    const node = this.#random.pick(this.#nodes);
    node.raft?.tick(monotonic(this.#nowMs));
    node.process();
  }

  #submitRequest(): void {
    const node = this.#random.pick(this.#leaders() ?? this.#nodes);
    const { raft } = node;
    if (raft === undefined) return;
    const roll = this.#random.between(1, 10);
    if (roll <= 6) {
      const batch = Array.from({ length: this.#random.between(1, 3) }, () => {
        this.#proposals += 1;
        return encodeUtf8(`p${this.#proposals}`);
      });
      raft.propose(batch);
    } else if (roll <= 7) raft.propose([vectorData(raft.matchVector())]);
    else {
      this.#contexts += 1;
      if (raft.readIndex(this.#contexts).ok) this.#checker.onReadRequested(this.#contexts);
    }
    node.process();
  }

  #leaders(): SimNode[] | undefined {
    const leaders = this.#nodes.filter((node) => node.raft?.status().role === "leader");
    return leaders.length > 0 ? leaders : undefined;
  }

  /** Advances storage reads, snapshot transfers and snapshot installations. */
  #moveData(): void {
    const random = this.#random;
    const node = random.pick(this.#nodes);
    if (!node.alive) return;
    if (random.chance(1, 4)) node.checkpoint();
    if (node.reads.length > 0) node.finishRead(random.between(1, 6));
    if (node.snapshotRequests.length > 0) this.#beginTransfer(node);
    if (node.installing !== undefined) this.#finishInstall(node, random.chance(4, 5));
    if (this.#transfers.length > 0 && random.chance(1, 2)) this.#arrive(random.chance(1, 5));
  }

  #beginTransfer(node: SimNode): void {
    const request = must(node.snapshotRequests.shift(), "request");
    node.checkpoint();
    const { checkpoint } = node.disk;
    if (checkpoint.index < request.indexMin) node.raft?.snapshotSent(request.to, undefined);
    else this.#transfers.push({ from: node.id, to: request.to, checkpoint });
    node.process();
  }

  #arrive(lost: boolean): void {
    const transfer = must(this.#transfers.shift(), "transfer");
    const { from, to, checkpoint } = transfer;
    if (!lost && this.#partitioned.has(from) === this.#partitioned.has(to)) {
      this.#batchAppends(to);
      if (this.#node(to).beginInstall(checkpoint)) {
        this.#counts.snapshots += 1;
        // The response travels back as a reverse transfer. If the installation fails, the leader sees a failure.
        this.#transfers.push({ ...transfer, to: from, from: to });
        return;
      }
    }
    this.#reportSnapshot(this.#node(from), to, checkpoint);
    this.#reportSnapshot(this.#node(to), from, checkpoint);
  }

  /** Sometimes steps pending appends just before a snapshot arrives, so that both end up in one `Ready`. */
  #batchAppends(to: NodeId): void {
    if (!this.#random.chance(1, 2)) return;
    const node = this.#node(to);
    for (const { message } of this.#flights) {
      if (message.to !== to || message.kind !== "append-request") continue;
      if (this.#partitioned.has(message.from) === this.#partitioned.has(to))
        node.raft?.step(monotonic(this.#nowMs), message);
    }
  }

  /** Reports the result of a snapshot transfer to `leader`. This has no effect on a node that sent none. */
  #reportSnapshot(leader: SimNode, to: NodeId, checkpoint: Checkpoint): void {
    const target = this.#node(to);
    const has = target.alive && (target.raft?.status().commit ?? 0) >= checkpoint.index;
    leader.raft?.snapshotSent(to, has ? checkpoint.index : undefined);
    leader.process();
  }

  #finishInstall(node: SimNode, ok: boolean): void {
    node.finishInstall(ok);
  }

  #injectFaults(): void {
    const random = this.#random;
    const faults = this.#faults;
    const node = random.pick(random.chance(1, 4) ? (this.#leaders() ?? this.#nodes) : this.#nodes);
    const occurs = (permille: number): boolean => random.chance(permille, 1_000);
    if (occurs(faults.crashPermille)) {
      this.#crash(node);
      if (random.chance(1, 2)) this.#restart(node);
    }
    if (!node.alive && random.chance(1, 3)) this.#restart(node);
    if (occurs(faults.wipePermille)) this.#wipe(node);
    if (occurs(faults.restorePermille)) this.#copyOrRestore(node);
    if (occurs(faults.membershipPermille)) this.#changeMembership();
    if (occurs(faults.transferPermille)) this.#transfer();
    if (occurs(faults.disconnectPermille)) this.#disconnect(node);
    if (occurs(faults.partitionPermille)) this.#partition();
    if (occurs(faults.compactPermille)) this.#compact(node);
  }

  #crash(node: SimNode): void {
    if (!node.alive) return;
    this.#counts.crashes += 1;
    this.#checker.onCrash(node);
    node.crash(this.#random.between(0, node.pending.length));
  }

  #restart(node: SimNode): void {
    if (node.alive) return;
    node.start(this.#nowMs);
  }

  /**
   * Returns true if `victim` may lose its state now. In every membership, only a minority of the voters may be without
   * their state at the same time.
   */
  #mayLoseState(victim: SimNode): boolean {
    let voters = IDS;
    let stateLosses = 0;
    for (const node of this.#nodes) {
      const raft = node.raft;
      if (raft === undefined) return false;
      const { membership } = raft.status();
      const halves = [membership.members.filter((m) => m.role === "voter"), membership.outgoing];
      for (const half of halves) if (half.length > 0) voters = Math.min(voters, half.length);
      if (node === victim ? this.#isMember(node) : this.#hasLostState(node)) stateLosses += 1;
    }
    return stateLosses <= Math.floor((voters - 1) / 2);
  }

  /** Returns true if some node's membership lists this node with another incarnation or as `joining`. */
  #isStale(node: SimNode): boolean {
    const own = node.raft?.status().incarnation;
    return this.#nodes.some((other) => {
      const { members = [], outgoing = [] } = other.raft?.membership.membership ?? {};
      const self = [...members, ...outgoing].filter((member) => member.id === node.id);
      return self.some((member) => member.incarnation !== own || member.role === "joining");
    });
  }

  #hasLostState(node: SimNode): boolean {
    if (!this.#isMember(node)) return false;
    const status = node.raft?.status();
    if (status === undefined || status.probation || this.#isStale(node)) return true;
    return this.#restored.get(node.id) === status.incarnation;
  }

  #isMember(node: SimNode): boolean {
    return this.#nodes.some((other) => {
      const { members = [], outgoing = [] } = other.raft?.membership.membership ?? {};
      return [...members, ...outgoing].some((member) => member.id === node.id);
    });
  }

  #wipe(node: SimNode): void {
    if (!this.#mayLoseState(node)) return;
    this.#counts.wipes += 1;
    this.#crash(node);
    node.disk = createDisk(undefined, this.#random.between(1, 10_000));
    this.#copies.delete(node.id);
    this.#restart(node);
  }

  /** Restores a disk copy that the group must detect as stale, if there is one. Otherwise it copies `node`'s disk. */
  #copyOrRestore(node: SimNode): void {
    const old = provablyStale(this.#nodes, this.#copies).filter((each) => this.#mayLoseState(each));
    if (old.length === 0) {
      // Keep most copies so that they have time to become stale.
      const isNew = !this.#copies.has(node.id) || this.#random.chance(1, 8);
      if (isNew) this.#copies.set(node.id, copyDisk(node.disk));
      if (this.#random.chance(1, 4)) this.#runWithoutFaults();
      return;
    }
    const victim = this.#random.pick(old);
    const copy = must(this.#copies.get(victim.id), "the stale copy");
    this.#counts.restores += 1;
    this.#restored.set(victim.id, copy.hardState.incarnation);
    this.#crash(victim);
    victim.disk = copyDisk(copy);
    this.#restart(victim);
  }

  /**
   * Runs the group without faults for a while. Disk copies become stale only when the group commits, which is rare
   * during faults.
   */
  #runWithoutFaults(): void {
    for (let round = 0; round < FAULT_FREE_ROUNDS; round++) {
      const leader = this.#leaders()?.[0];
      if (round % 8 === 0) leader?.raft?.propose([vectorData(leader.raft.matchVector())]);
      leader?.process();
      this.#faultFreeRound();
    }
  }

  #changeMembership(): void {
    const random = this.#random;
    const leader = this.#leaders()?.[0];
    const raft = leader?.raft;
    if (leader === undefined || raft === undefined) return;
    const change: MemberChange[] = [];
    // An operator would not remove voters while another voter has lost its state.
    const mayShrink = !this.#nodes.some((node) => this.#hasLostState(node));
    for (let count = random.between(1, 3); count > 0; count--) {
      const id = nodeId(random.between(1, IDS));
      const member = raft.status().membership.members.find((candidate) => candidate.id === id);
      if (member === undefined) {
        change.push({ kind: random.chance(2, 3) ? "add" : "add-learner", id });
      } else if (member.role === "voter") {
        if (!mayShrink) return;
        change.push({ kind: random.chance(1, 2) ? "demote" : "remove", id });
      } else change.push({ kind: random.chance(3, 4) ? "promote" : "remove", id });
    }
    if (raft.changeMembership(change).ok) this.#counts.changes += 1;
    leader.process();
  }

  #transfer(): void {
    const leader = this.#leaders()?.[0];
    if (leader === undefined) return;
    if (this.#random.chance(1, 4)) leader.raft?.stepDownFor("loop-delay");
    else leader.raft?.transferLeadership(nodeId(this.#random.between(1, IDS)));
    leader.process();
  }

  #disconnect(node: SimNode): void {
    const other = this.#random.pick(this.#nodes);
    this.#flights = this.#flights.filter(({ message }) => {
      const ends = [message.from, message.to];
      return !(ends.includes(node.id) && ends.includes(other.id));
    });
    for (const [here, there] of [
      [node, other],
      [other, node],
    ] as const) {
      here.raft?.peerDisconnected(monotonic(this.#nowMs), there.id);
      here.process();
    }
  }

  #partition(): void {
    if (this.#partitioned.size > 0) {
      this.#partitioned.clear();
      return;
    }
    const leader = this.#leaders()?.[0];
    if (leader !== undefined && this.#random.chance(1, 2)) this.#partitioned.add(leader.id);
    else
      for (const node of this.#nodes) if (this.#random.chance(1, 3)) this.#partitioned.add(node.id);
  }

  #compact(node: SimNode): void {
    node.checkpoint();
    const { base, checkpoint } = node.disk;
    if (checkpoint.index <= base.index) return;
    node.compact(logIndex(this.#random.between(base.index + 1, checkpoint.index)));
    node.process();
  }

  /** Stops all faults and checks that all members converge on the same log within a minute. */
  #heal(): void {
    this.#partitioned.clear();
    this.#flights = [];
    for (const node of this.#nodes) this.#restart(node);
    const quiet = {
      ...this.#faults,
      lossPermille: 0,
      duplicatePermille: 0,
      bouncePermille: 0,
      batchPermille: 0,
    };
    Object.assign(this.#faults, quiet);
    const deadlineMs = this.#nowMs + 60_000;
    const before = this.#checker.committedIndex;
    for (let round = 0; this.#nowMs < deadlineMs; round++) {
      this.#faultFreeRound();
      const leader = this.#leaders()?.[0];
      if (round % 100 === 50 && this.#checker.committedIndex === before) {
        leader?.raft?.propose([encodeUtf8("healed")]);
        leader?.process();
      }
      if (this.#checker.committedIndex > before && this.#isDone()) return;
    }
    const states = this.#nodes.map((node) => JSON.stringify(node.raft?.status()));
    throw new LivenessViolation(`no progress within a minute after healing\n${states.join("\n")}`);
  }

  #faultFreeRound(): void {
    this.#nowMs += 10;
    for (const node of this.#nodes) {
      node.raft?.tick(monotonic(this.#nowMs));
      node.process();
    }
    for (let pass = 0; pass < 20 && (this.#flights.length > 0 || pass === 0); pass++) {
      const batch = this.#flights;
      this.#flights = [];
      for (const { message } of batch) this.#deliver(message);
      for (const node of this.#nodes) {
        while (node.pending.length > 0) node.finishWrite();
        while (node.reads.length > 0) node.finishRead(50);
        if (node.snapshotRequests.length > 0) this.#beginTransfer(node);
        if (node.installing !== undefined) this.#finishInstall(node, true);
      }
      while (this.#transfers.length > 0) this.#completeTransfer();
    }
  }

  #completeTransfer(): void {
    const { from, to, checkpoint } = must(this.#transfers.shift(), "transfer");
    const target = this.#node(to);
    if (target.beginInstall(checkpoint)) target.finishInstall(true);
    this.#reportSnapshot(this.#node(from), to, checkpoint);
    this.#reportSnapshot(target, from, checkpoint);
  }

  #isDone(): boolean {
    const leader = this.#leaders()?.[0];
    const status = leader?.raft?.status();
    if (status === undefined || status.role !== "leader" || !status.membershipCommitted)
      return false;
    if (status.membership.outgoing.length > 0) return false;
    return status.membership.members.every((member) => {
      const own = this.#node(member.id).raft?.status();
      if (own === undefined || member.role === "joining") return false;
      if (own.incarnation !== member.incarnation) return false;
      return own.applied === status.lastIndex;
    });
  }

  #node(id: NodeId): SimNode {
    return must(this.#nodes[id - 1], "node");
  }
}

/** Enables each fault class, and chooses its rate, at random. */
function drawFaults(random: Prng): Faults {
  const level = (max: number): number => (random.chance(1, 2) ? random.between(0, max) : 0);
  return {
    lossPermille: level(200),
    duplicatePermille: level(300),
    crashPermille: level(300),
    bouncePermille: level(200),
    wipePermille: level(150),
    restorePermille: level(300),
    membershipPermille: level(300),
    transferPermille: level(200),
    disconnectPermille: level(150),
    partitionPermille: level(300),
    compactPermille: level(400),
    batchPermille: level(600),
    // Large steps make nodes time out together, which causes competing elections.
    tickMs: random.chance(1, 3) ? random.between(100, 600) : random.between(5, 80),
  };
}
