/**
 * The open replicas of one node, at most one for each group. The set constructs each replica together with the
 * callbacks (`ReplicaDeps`) that connect it to the rest of the engine, and drives all of them.
 */
import type { GroupId, MonotonicMs, NodeId, WallTimeMs } from "@kqueuey/base";
import type { SoftState } from "@kqueuey/raft";
import type { GroupStore, OpenRejection, StoreFailure } from "@kqueuey/storage";
import type { NodeConfig, NodeEvents } from "./api/node-config.ts";
import type { EnginePorts } from "./api/ports.ts";
import type { ReplicaDeps } from "./api/replica-deps.ts";
import { writeAnchor } from "./clock/clock-anchor.ts";
import type { PeerStatusTracker } from "./health/peer-status.ts";
import { SlowDiskLog } from "./health/write-monitor.ts";
import { type Layout, LayoutCache, METADATA_GROUP } from "./placement/layout.ts";
import type { PausedQueues } from "./receives/paused-queues.ts";
import type { ResponseBudget } from "./receives/response-budget.ts";
import { Replica } from "./replica.ts";
import { createGroupSenders } from "./routing/group-senders.ts";
import { loadMachine, type RecoveredReplica } from "./startup/open-replica.ts";

/** The bytes that a checkpoint copies per tick, which takes well under a millisecond. */
const PUMP_BYTES = 128 * 1024;

/** The parts of the engine that all replicas share. */
export interface ReplicaSetDeps {
  readonly ports: EnginePorts;
  readonly events: NodeEvents;
  readonly paused: PausedQueues;
  readonly responseBudget: ResponseBudget;
  readonly peers: PeerStatusTracker;
  /** Returns the other nodes of the cluster. */
  otherNodes(): readonly NodeId[];
  understands(peer: NodeId, feature: string): boolean;
  nowMs(): MonotonicMs;
  wallMs(): WallTimeMs;
  /** Schedules a task for the engine's next run. */
  later(task: () => void): void;
  readonly call: ReplicaDeps["call"];
  isStorageFull(): boolean;
  roleChanged(group: GroupId, state: SoftState): void;
  /** Reports that a replica was opened, or that a snapshot replaced its state. */
  stateLoaded(): void;
  loadFailed(what: StoreFailure): void;
  reject(rejection: OpenRejection): void;
  fatal(reason: string): void;
}

/** The replicas of one node. */
export class ReplicaSet {
  readonly #config: NodeConfig;
  readonly #deps: ReplicaSetDeps;
  readonly #replicas = new Map<GroupId, Replica>();
  readonly #layout = new LayoutCache();
  readonly #slowDisk = new SlowDiskLog();

  constructor(config: NodeConfig, deps: ReplicaSetDeps) {
    this.#config = config;
    this.#deps = deps;
  }

  get(group: GroupId): Replica | undefined {
    return this.#replicas.get(group);
  }

  values(): Iterable<Replica> {
    return this.#replicas.values();
  }

  /** The layout according to this node's replica of group 0. */
  get layout(): Layout | undefined {
    return this.#layout.get(this.#replicas.get(METADATA_GROUP)?.machine.layout);
  }

  /** Starts a replica from its recovered state. */
  add(store: GroupStore, recovered: RecoveredReplica): void {
    const now = { ms: this.#deps.nowMs(), wallMs: this.#deps.wallMs() };
    const deps = this.#replicaDeps(store);
    const replica = new Replica(this.#config.limits, { ...recovered, store }, deps, now);
    this.#replicas.set(store.group, replica);
    this.#deps.stateLoaded();
  }

  /** Fires the replicas' timers and advances their checkpoints. */
  tick(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    for (const replica of this.#replicas.values()) {
      replica.tick(nowMs, wallMs);
      replica.pump(PUMP_BYTES);
    }
  }

  /** Processes the replicas' pending work. Returns true if more work remains. */
  run(nowMs: MonotonicMs, wallMs: WallTimeMs): boolean {
    let more = false;
    for (const replica of this.#replicas.values()) {
      if (replica.run(nowMs, wallMs)) more = true;
    }
    return more;
  }

  #replicaDeps(store: GroupStore): ReplicaDeps {
    const { group } = store;
    const node = this.#deps;
    const { ports, events, peers, responseBudget } = node;
    return {
      readResponseBodies: responseBudget.reader(store),
      paused: node.paused,
      released: (records) => responseBudget.release(records),
      ...createGroupSenders(group, ports.net, {
        others: () => node.otherNodes(),
        heartbeatSent: (to) => peers.onHeartbeatSent(to, node.nowMs()),
      }),
      understands: (peer, feature) => node.understands(peer, feature),
      later: (task) => node.later(task),
      call: node.call,
      metadata: () => this.#replicas.get(METADATA_GROUP)?.machine,
      layout: () => this.layout,
      saveAnchor: (anchor, done) => writeAnchor(ports, { group, anchor }, done),
      slowDisk: () => this.#slowDisk.warn(node.nowMs(), events),
      isStorageFull: () => node.isStorageFull(),
      fullPeers: peers.full,
      randomBytes: (count) => ports.randomBytes(count),
      roleChanged: (state) => node.roleChanged(group, state),
      checkpointing: (running) => events.checkpointing?.(group, running),
      applied: (entry, machine) => events.applied?.(group, entry, machine),
      fatal: (reason) => node.fatal(reason),
      newer: (newer) => node.reject({ kind: "newer-format", ...newer }),
      reload: (meta) => {
        loadMachine(store, (result) =>
          node.later(() => {
            const replica = this.#replicas.get(group);
            if ("machine" in result) replica?.replaceMachine(result.machine, meta.term);
            else node.loadFailed(result);
            node.stateLoaded();
          }),
        );
      },
    };
  }
}
