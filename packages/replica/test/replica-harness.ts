/** A test harness for one replica on an in-memory disk, in which the test controls the peers and the clock. */
import { crc32 } from "node:zlib";
import {
  incarnation,
  logIndex,
  type MonotonicMs,
  monotonic,
  must,
  type NodeId,
  nodeId,
  type Term,
  term,
  type WallTimeMs,
  wallTime,
} from "@kqueuey/base";
import { LEVEL_MIN } from "@kqueuey/queue";
import { type Identity, type RaftConfig, type RaftMessage, raftConfig } from "@kqueuey/raft";
import { type NodeStorage, openNodeStorage } from "@kqueuey/storage";
import { MemoryDisk } from "@kqueuey/storage/testing";
import type { EngineReply, EngineRequest } from "../src/api/engine-request.ts";
import type { ReplicaLimits } from "../src/api/node-config.ts";
import type { Ticket } from "../src/api/ticket.ts";
import { MemoryMonitor } from "../src/budgets/memory-monitor.ts";
import { ResponseBudget } from "../src/budgets/response-budget.ts";
import { SharedBudgets } from "../src/budgets/shared-budgets.ts";
import { Replica } from "../src/group/replica.ts";
import type { ReplicaDeps } from "../src/group/replica-deps.ts";
import { DiskSpace } from "../src/health/disk-space.ts";
import { initialMembership } from "../src/membership/bootstrap.ts";
import { PausedQueues } from "../src/receives/paused-queues.ts";
import { TickSource } from "../src/schedules/tick-source.ts";
import { BODY_FRAMING } from "../src/startup/body-framing.ts";
import { loadMachine, type OpenReplicaResult, openReplica } from "../src/startup/open-replica.ts";
import type { RaftPacket } from "../src/wire/frame.ts";
import type { SnapshotMessage } from "../src/wire/snapshot-message.ts";
import {
  diskSpaceDefaults,
  memoryMonitorDefaults,
  openReplicaDefaults,
  topicPortDefaults,
} from "./default-deps.ts";
import { CLUSTER, EVERY_MINUTE, GROUP, storagePortsOf } from "./engine-inputs.ts";

/** The initial wall-clock time, in November 2023. */
const WALL_START_MS = 1_700_000_000_000;

type Times = Pick<RaftPacket, "clusterTime" | "estimatedTime">;

interface Settings {
  readonly disk?: MemoryDisk;
  readonly raft?: Partial<RaftConfig>;
  readonly limits?: Partial<ReplicaLimits>;
  /** The size of a WAL segment. An entry may be at most half as large. */
  readonly segmentBytes?: number;
}

export class ReplicaHarness {
  readonly disk: MemoryDisk;
  readonly storage: NodeStorage;
  readonly replica: Replica;
  /** The other voters. */
  readonly others: readonly NodeId[];
  /** The Raft messages that the replica sent, with their time fields. */
  readonly sent: { readonly message: RaftMessage; readonly times: Times }[] = [];
  readonly snapshots: { readonly to: NodeId; readonly message: SnapshotMessage }[] = [];
  /** The events reported to the host, one line each. */
  readonly log: string[] = [];
  isDiskStuck = false;
  isStorageFull = false;
  /** While true, loading an installed snapshot never completes. */
  isLoadingSlow = false;
  #nowMs = 1_000;
  readonly #deferred: (() => void)[] = [];
  readonly #ticks = new TickSource({
    calendar: EVERY_MINUTE,
    crc32,
    log: (_level, event) => this.log.push(event),
    wake: () => this.#deferred.push(() => undefined),
  });
  /** The identities of the peers that have restarted. */
  readonly #boots = new Map<NodeId, Pick<Identity, "boot" | "bootLastIndex">>();

  /** Creates node 1 of a group of `size` nodes. */
  constructor(
    size: number,
    { disk = new MemoryDisk(), segmentBytes = 4 * 1_048_576, ...more }: Settings = {},
  ) {
    this.disk = disk;
    const ids = Array.from({ length: size }, (_, at) => nodeId(at + 1));
    this.others = ids.slice(1);
    const ports = storagePortsOf(disk);
    let storage: NodeStorage | undefined;
    openNodeStorage(
      {
        clusterId: CLUSTER,
        nodeId: nodeId(1),
        groups: [GROUP],
        framing: BODY_FRAMING,
        limits: { retainedBytesMax: 64 * 1_024, cacheBytesMax: 64 * 1_024, reserveBytes: 0 },
        wal: { segmentBytes },
        onFailure: ({ message }) => this.log.push(`failure ${message}`),
      },
      ports,
      (opened) => {
        if (opened.ok) storage = opened.storage;
      },
    );
    disk.run();
    this.storage = must(storage, "the directory opens");
    const store = this.storage.group(GROUP);
    let opened: OpenReplicaResult | undefined;
    openReplica(
      {
        ...openReplicaDefaults(),
        store,
        raft: raftConfig(nodeId(1), more.raft),
        random: ports.random,
        boot: this.storage.boot,
        probation: false,
        initialMembers: initialMembership(ids),
        isMembershipPersisted: true,
        anchors: ports,
        nowMs: () => this.now,
      },
      (result) => {
        opened = result;
      },
    );
    disk.run();
    if (opened?.ok !== true) throw new Error("expected the replica to open");
    const bounds: ReplicaLimits = {
      waitingPollsMax: 10,
      proposedBytesMax: 4 * 1_048_576,
      checkpointEveryBytes: 1_048_576,
      slowSyncMs: 600,
      ...more.limits,
    };
    const now = { ms: this.now, wallMs: this.wall };
    this.replica = new Replica(bounds, { ...opened.recovered, store }, this.#deps(), now);
  }

  get now(): MonotonicMs {
    return monotonic(this.#nowMs);
  }

  get wall(): WallTimeMs {
    return wallTime(WALL_START_MS + this.#nowMs);
  }

  /** The index of the last log entry. */
  get lastIndex(): number {
    return this.replica.raft.lastIndex;
  }

  /** Runs the replica until there is no more work at the current time. */
  run(): void {
    for (let isBusy = true; isBusy;) {
      if (!this.isDiskStuck) this.disk.run();
      for (const task of this.#deferred.splice(0)) task();
      this.#ticks.beginRun();
      const hasMore = this.replica.run(this.now, this.wall);
      if (!hasMore && this.replica.raft.hasReady())
        throw new Error("run returned false with work remaining");
      isBusy = hasMore || this.#deferred.length > 0 || (!this.isDiskStuck && this.disk.pending > 0);
    }
  }

  /** Advances the clock by `ms`, stopping early and returning true once `until` holds. */
  pass(ms: number, until: () => boolean = () => false): boolean {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs;) {
      this.#nowMs += 10;
      this.storage.tick(this.now);
      this.replica.tick(this.now, this.wall);
      this.replica.pump(1_048_576);
      this.run();
      if (until()) return true;
    }
    return false;
  }

  /** Delivers a Raft message from a peer. */
  deliver(message: RaftMessage, times: Partial<Times> = {}): void {
    const { clusterTime, estimatedTime } = times;
    this.replica.onMessage(message, { clusterTime, estimatedTime }, this.now);
    this.run();
  }

  /** Delivers `count` committed no-op entries of term 1 from node 2 as the leader. */
  deliverEntries(count: number, now: Term = term(1)): void {
    const about = { term: term(1), kind: "noop", data: new Uint8Array(0) } as const;
    const entries = Array.from({ length: count }, (_, at) => ({
      ...about,
      index: logIndex(at + 1),
    }));
    const at = { prevIndex: logIndex(0), prevTerm: term(0), commit: logIndex(count) };
    this.deliver({
      kind: "append-request",
      from: nodeId(2),
      to: nodeId(1),
      term: now,
      entries,
      ...at,
    });
  }

  /** Lets `peers` grant every vote and acknowledge every message until the replica sends no more. */
  acknowledge(peers: readonly NodeId[] = this.others, times: Partial<Times> = {}): void {
    while (this.sent.length > 0) {
      for (const { message } of this.sent.splice(0)) {
        const response = peers.includes(message.to) ? this.#acknowledgementOf(message) : undefined;
        if (response !== undefined) this.deliver(response, times);
      }
    }
  }

  /** Makes the replica leader with the votes of `peers`. */
  lead(peers: readonly NodeId[] = this.others): void {
    const isLeading = (): boolean => {
      this.acknowledge(peers);
      return this.replica.isLeader;
    };
    if (!this.pass(5_000, isLeading)) throw new Error("expected the replica to be elected");
  }

  /** Advances the clock while `peers` acknowledge everything. */
  passAcknowledged(ms: number, peers: readonly NodeId[] = this.others): void {
    this.pass(ms, () => {
      this.acknowledge(peers);
      return false;
    });
  }

  /** Simulates the restart of a peer that has the whole log. */
  restart(peer: NodeId, boot: number): void {
    this.#boots.set(peer, { boot, bootLastIndex: this.replica.raft.lastIndex });
  }

  /** Submits a request and returns its ticket and the array that collects its replies. */
  submit(request: EngineRequest): { readonly replies: readonly EngineReply[]; ticket: Ticket } {
    const replies: EngineReply[] = [];
    const reply = (response: EngineReply): void => void replies.push(response);
    const ticket: Ticket = { reply, cancelled: false, origin: 0, receive: 0 };
    this.replica.submit(ticket, request);
    this.run();
    return { replies, ticket };
  }

  #acknowledgementOf(message: RaftMessage): RaftMessage | undefined {
    const { from: to, to: from } = message;
    const start = this.#boots.get(from) ?? { boot: 5, bootLastIndex: logIndex(0) };
    const identity = { incarnation: incarnation(1), ...start };
    const about = { from, to, term: message.term, identity };
    switch (message.kind) {
      case "pre-vote-request":
        return { kind: "pre-vote-response", granted: true, ...about };
      case "vote-request":
        return { kind: "vote-response", granted: true, ...about };
      case "append-request": {
        const match = logIndex(message.prevIndex + message.entries.length);
        return { kind: "append-accepted", match, ...about };
      }
      case "heartbeat":
        return { kind: "heartbeat-response", round: message.round, ...about };
      default:
        return undefined;
    }
  }

  #deps(): ReplicaDeps {
    const later = (task: () => void): void => void this.#deferred.push(task);
    const store = this.storage.group(GROUP);
    return {
      ...topicPortDefaults(),
      buffers: undefined,
      crc32,
      readResponseBodies: new ResponseBudget().reader(store),
      paused: new PausedQueues(),
      released: () => undefined,
      metadata: () => undefined,
      isMetadataCurrent: () => true,
      others: () => this.others,
      understands: () => true,
      levelMin: LEVEL_MIN,
      sendRaft: (message, clusterTime, estimatedTime) =>
        this.sent.push({ message, times: { clusterTime, estimatedTime } }),
      sendSnapshot: (to, message) => this.snapshots.push({ to, message }),
      sendHash: (index) => this.log.push(`hash of ${index}`),
      sendDedup: (to, { kind }) => this.log.push(`dedup ${kind} to ${to}`),
      later,
      afterWrite: later,
      call: (group, { kind }) => this.log.push(`${kind} for group ${group}`),
      saveAnchor: (_anchor, done) => {
        this.log.push("anchor");
        done(true);
      },
      log: () => undefined,
      slowDisk: () => this.log.push("slow disk"),
      isStorageFull: () => this.isStorageFull,
      fullPeers: new Set(),
      diskSpace: new DiskSpace(diskSpaceDefaults()),
      memoryMonitor: new MemoryMonitor(undefined, {
        ...memoryMonitorDefaults(),
        measure: () => new Map(),
        otherMembers: () => [],
        report: () => undefined,
      }),
      budgets: new SharedBudgets(),
      ticks: this.#ticks,
      droppedIncarnation: 0,
      randomBytes: (count) => new Uint8Array(count).fill(1),
      roleChanged: ({ role }) => this.log.push(role),
      checkpointing: (isRunning) => this.log.push(`checkpointing ${isRunning}`),
      applied: () => undefined,
      fatal: (reason) => this.log.push(`fatal ${reason}`),
      newer: ({ what }) => this.log.push(`newer ${what}`),
      reload: (meta) =>
        loadMachine(store, (loaded) =>
          later(() => {
            if (this.isLoadingSlow) return;
            if ("machine" in loaded) this.replica.replaceMachine(loaded.machine, meta.term);
          }),
        ),
    };
  }
}
