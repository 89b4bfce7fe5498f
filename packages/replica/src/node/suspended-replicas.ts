/**
 * Protects a small node (see memory-monitor.ts) from state that does not fit into its memory.
 *
 * A *suspended* replica does not run and receives no Raft messages, so its group treats it like a paused process. Its
 * files stay on disk. It is also *unloaded* if its checkpoint was too large to load, and its state machine is then an
 * empty placeholder. An unloaded replica must never run. The replica of group 0 is never suspended.
 *
 * The node keeps asking its peers for the size of each suspended group. Once all groups fit, it requests a new snapshot
 * of one group at a time. It cannot replay the log instead, because that would rebuild the backlog before draining it.
 */
import { ByteWriter, type GroupId, type MonotonicMs, type NodeId } from "@kqueuey/base";
import { encodeLimitMemory, queueId } from "@kqueuey/queue";
import type { NodeEvents } from "../api/node-config.ts";
import { EXHAUSTED_OVERDRAFT, type MemoryMonitor } from "../budgets/memory-monitor.ts";
import { HARMLESS_BYTES, partOf, type StateSize, sizeOf, sumOf } from "../budgets/state-size.ts";
import type { Replica } from "../group/replica.ts";
import type { ReplicaDeps } from "../group/replica-deps.ts";
import { TRANSFER_INTERVAL_MS } from "../health/transfer-rules.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import type { LoadLimit } from "../startup/open-replica.ts";
import type { SnapshotMessage } from "../wire/snapshot-message.ts";

const MIB = 1_048_576;
/** The parts of the budget at which a replica is suspended and resumed, if its group has a quorum of larger nodes. */
const DISPENSABLE = { suspend: 1, resume: 3 / 4 } as const;
/** The same while some of those nodes are down, so that the group may need this replica. */
const NEEDED = { suspend: 1 + EXHAUSTED_OVERDRAFT, resume: 1 + EXHAUSTED_OVERDRAFT / 2 } as const;
const METADATA_ADVICE =
  "the definitions of the queues, topics and schedules may exhaust this node's memory: give it as much memory as the other nodes";
const QUERY_EVERY_MS = 500;
/** No queue has this id, so a command for it only advances the log and cluster time. */
const NO_QUEUE = queueId(2 ** 48 - 1);

/** The collaborators of {@link SuspendedReplicas}. */
interface SuspendedReplicasDeps {
  /** The running replicas. Suspending a replica takes it out of this map, and resuming it puts it back. */
  readonly running: Map<GroupId, Replica>;
  readonly monitor: MemoryMonitor;
  /** Returns a connected peer that can supply a snapshot of the group, preferably its leader. */
  sourceOf(group: GroupId): NodeId | undefined;
  readonly call: ReplicaDeps["call"];
  readonly log: NodeEvents["log"];
}

interface Suspension {
  readonly replica: Replica;
  isUnloaded: boolean;
  /** The size of the group's current state, once a peer has reported it. */
  reported?: StateSize;
}

/** Suspends and resumes the data replicas of one node. */
export class SuspendedReplicas {
  readonly #deps: SuspendedReplicasDeps;
  readonly #suspended = new Map<GroupId, Suspension>();
  /** The estimated sizes of the checkpoints that are being loaded. */
  readonly #loading = new Map<GroupId, StateSize>();
  #loadedArchiveBytes = 0;
  /** The group whose snapshot this node is requesting. */
  #recovering: GroupId | undefined;
  #measurement = 0;
  #queryAtMs = 0;
  #advanceAtMs = 0;

  constructor(deps: SuspendedReplicasDeps) {
    this.#deps = deps;
  }

  get(group: GroupId): Replica | undefined {
    return this.#suspended.get(group)?.replica;
  }

  values(): readonly Replica[] {
    return Array.from(this.#suspended.values(), ({ replica }) => replica);
  }

  /** Forgets a replica that has been dropped or stopped. */
  delete(group: GroupId): void {
    this.#suspended.delete(group);
    this.#loading.delete(group);
  }

  /** Explains to an operator why this node counts as failed, or is undefined if no replica is suspended. */
  get shortage(): string | undefined {
    if (this.#suspended.size === 0) return undefined;
    const groups = [...this.#suspended.keys()].sort((a, b) => a - b).join(", ");
    const budget = Math.ceil(this.#deps.monitor.capacity.bytes / MIB);
    return `too little memory: the queues do not fit into this node's budget of ${budget} MiB, so its replicas of groups ${groups} are suspended`;
  }

  /** Returns the limit for loading a group's files. The caller reports the end of the load with `onLoaded`. */
  limitOf(group: GroupId): LoadLimit {
    const { monitor, log } = this.#deps;
    // Without a quorum of larger nodes, the queues can be drained only if this node loads them.
    const isExempt = group === METADATA_GROUP || !monitor.mayBeSmallIn(group);
    let metadata = sumOf([]);
    let archiveBytes = 0;
    return {
      admitsUnit: (unit) => {
        if (group === METADATA_GROUP && !this.#isDangerous(metadata)) {
          metadata = sumOf([metadata, unit]);
          if (this.#isDangerous(metadata))
            log("warn", "memory.metadata_too_large", { advice: METADATA_ADVICE });
        }
        return isExempt || this.#admitsUnit(group, unit);
      },
      admitsArchive: (bytes) => {
        const total = this.#loadedArchiveBytes + bytes;
        archiveBytes += bytes;
        // A group keeps a small archive even if the groups that were loaded before it have used up the budget.
        const fits =
          archiveBytes <= HARMLESS_BYTES || total <= monitor.capacity.bytes + HARMLESS_BYTES;
        if (fits) this.#loadedArchiveBytes = total;
        else log("warn", "memory.ids_evicted", { group });
        return fits;
      },
    };
  }

  /** Reports that a replica has a new state machine, which is a placeholder if the limit has ended the load. */
  onLoaded(replica: Replica, isUnloaded: boolean): void {
    const { group } = replica;
    if (this.#loading.delete(group)) replica.machine.meter.update();
    if (isUnloaded) this.#suspend(replica, true);
    else if (this.#suspended.has(group)) this.#resume(replica);
  }

  /** Handles a snapshot message for a group that has no running replica on this node. */
  onSnapshotMessage(
    { from, group }: { readonly from: NodeId; readonly group: GroupId },
    message: SnapshotMessage,
    nowMs: MonotonicMs,
  ): void {
    const suspension = this.#suspended.get(group);
    if (suspension === undefined || message.kind === "query") return;
    if (message.kind === "size") suspension.reported = message;
    else if (group === this.#recovering) suspension.replica.onSnapshotMessage(from, message, nowMs);
  }

  /** Acts on the monitor's latest measurement. */
  tick(nowMs: MonotonicMs): void {
    const { measurements } = this.#deps.monitor;
    if (measurements === this.#measurement) return;
    this.#measurement = measurements;
    const size = sumOf([
      ...Array.from(this.#deps.running.values(), residentSize),
      ...Array.from(
        this.#suspended.values(),
        (each) => each.reported ?? residentSize(each.replica),
      ),
    ]);
    this.#suspendIfFull(size);
    if (this.#suspended.size === 0 || nowMs < this.#queryAtMs) return;
    this.#queryAtMs = nowMs + QUERY_EVERY_MS;
    this.#resumeAmongEquals();
    this.#query(size, nowMs);
    if (this.#suspended.size === 0 || nowMs < this.#advanceAtMs) return;
    this.#advanceAtMs = nowMs + TRANSFER_INTERVAL_MS;
    this.#deps.running.get(METADATA_GROUP)?.raft.stepDownFor("shutdown");
    for (const group of this.#suspended.keys()) this.#advanceLog(group);
  }

  #admitsUnit(group: GroupId, unit: StateSize): boolean {
    const loaded = this.#loading.get(group);
    this.#loading.set(group, loaded === undefined ? unit : sumOf([loaded, unit]));
    const others = [...this.#deps.running.values(), ...this.values()].filter(
      (replica) => replica.group !== group,
    );
    if (!this.#isDangerous(sumOf([...this.#loading.values(), ...others.map(residentSize)])))
      return true;
    this.#loading.delete(group);
    return false;
  }

  #isDangerous(size: StateSize): boolean {
    return (
      size.bytes > HARMLESS_BYTES && partOf(size, this.#deps.monitor.capacity) > NEEDED.suspend
    );
  }

  #suspendIfFull(size: StateSize): void {
    const { monitor, running } = this.#deps;
    if (partOf(size, monitor.capacity) <= DISPENSABLE.suspend) return;
    const isDangerous = this.#isDangerous(size);
    for (const [group, replica] of running) {
      if (group === METADATA_GROUP) continue;
      if (!(isDangerous ? monitor.mayBeSmallIn(group) : monitor.isSmallIn(group))) continue;
      // Raft's pending writes must reach the store before a snapshot can replace the log.
      replica.handleReady();
      if (replica.isLeader) replica.raft.stepDownFor("low-memory");
      else this.#suspend(replica, false);
    }
  }

  /** Resumes the replicas whose groups turn out to have no majority of larger nodes. */
  #resumeAmongEquals(): void {
    for (const [group, { replica, isUnloaded }] of this.#suspended) {
      if (this.#deps.monitor.mayBeSmallIn(group)) continue;
      if (isUnloaded) replica.snapshots.loadCheckpoint();
      else this.#resume(replica);
    }
  }

  /** Asks for the size of every group, and for a snapshot of the one whose outdated state uses the most memory. */
  #query(size: StateSize, nowMs: MonotonicMs): void {
    const { monitor } = this.#deps;
    const part = partOf(size, monitor.capacity);
    const reachable = [...this.#suspended].flatMap(([group, suspension]) => {
      const source = this.#deps.sourceOf(group);
      return source === undefined ? [] : [{ group, source, ...suspension }];
    });
    const areAllKnown = reachable.every(({ reported }) => reported !== undefined);
    const fitting = reachable
      .filter(({ group }) => part <= (monitor.isSmallIn(group) ? DISPENSABLE : NEEDED).resume)
      .sort((a, b) => residentSize(b.replica).bytes - residentSize(a.replica).bytes);
    this.#recovering = areAllKnown ? fitting[0]?.group : undefined;
    for (const { group, source, replica } of reachable) {
      const wantsSnapshot = group === this.#recovering;
      if (wantsSnapshot) replica.snapshots.tick(nowMs);
      replica.snapshots.query(source, wantsSnapshot);
    }
  }

  /** Without new entries, an idle group's ids would not expire, and it would have no snapshot after this node's log. */
  #advanceLog(group: GroupId): void {
    const writer = new ByteWriter();
    encodeLimitMemory(writer, NO_QUEUE, { isCapped: false, evictBytes: 0 });
    this.#deps.call(group, { kind: "command", command: writer.take() }, () => undefined);
  }

  #suspend(replica: Replica, isUnloaded: boolean): void {
    const { group } = replica;
    this.#suspended.set(group, { replica, isUnloaded });
    if (this.#deps.running.delete(group))
      this.#deps.log("warn", "replica.suspended", {
        group,
        state: isUnloaded ? "unloaded" : "loaded",
      });
  }

  #resume(replica: Replica): void {
    const { group } = replica;
    this.#suspended.delete(group);
    this.#deps.running.set(group, replica);
    replica.recordInput();
    this.#deps.log("info", "replica.resumed", { group });
  }
}

function residentSize({ machine }: Replica): StateSize {
  return sizeOf(machine.meter);
}
