/**
 * Creates a snapshot of everything on one node's disk, from which a cluster that has permanently lost its quorum can be
 * rebuilt. The snapshot includes the whole Raft log, even entries that were never known to be committed.
 *
 * With data groups there is one snapshot per group. They are not one instant, because the node may have been further
 * behind in one group than in another. See docs/internals/groups/backup.md for the consequences.
 */
import {
  assert,
  type ClusterTimeMs,
  type GroupId,
  type LogIndex,
  type MonotonicMs,
  must,
  type NodeId,
  type Term,
  type WallTimeMs,
  wallTime,
} from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { NodeStorage, SnapshotSender, StoragePorts, StoreDone } from "@kqueuey/storage";
import { readAnchor } from "../clock/clock-anchor.ts";
import { initialMembership } from "../membership/bootstrap.ts";
import { decodeLayout, type Layout, METADATA_GROUP } from "../placement/layout.ts";
import { encodeGroupMeta } from "../wire/group-meta.ts";

const PUMP_BYTES = 1024 * 1024;

/** The loaded storage and state of a stopped node. */
export interface SalvageSource {
  readonly storage: NodeStorage;
  /** The state of every group in the storage. */
  readonly machines: ReadonlyMap<GroupId, QueueMachine>;
  readonly nodeId: NodeId;
}

/** The position of a group's last log entry. */
interface LogPosition {
  readonly term: Term;
  readonly index: LogIndex;
}

/** Exports the state of a verified data directory as snapshots. */
export class Salvage {
  /** The cluster's layout, or undefined if it has only group 0. */
  readonly layout: Layout | undefined;
  /** Group 0 and the active data groups, which together are all of the cluster's data. */
  readonly groups: readonly GroupId[];
  readonly #source: SalvageSource;
  readonly #ports: StoragePorts;

  constructor(source: SalvageSource, ports: StoragePorts) {
    this.#source = source;
    this.#ports = ports;
    this.layout = decodeLayout(this.#machine(METADATA_GROUP).layout);
    const active = this.layout?.groups.filter(({ state }) => state === "active") ?? [];
    this.groups = [METADATA_GROUP, ...active.map(({ id }) => id)];
  }

  /**
   * The position of group 0's last log entry. Of several nodes, the one with the highest term has the most data. If the
   * terms are equal, the highest index decides.
   */
  get last(): LogPosition {
    return this.lastOf(METADATA_GROUP);
  }

  /** Returns the position of the last log entry of a group that the node has. */
  lastOf(group: GroupId): LogPosition {
    return this.#source.storage.group(group).recovered.last;
  }

  /** Returns why no cluster can be rebuilt from this node, or undefined if one can. */
  whyUnusable(): string | undefined {
    const { machines } = this.#source;
    // A data replica that has not applied its placement has none of its group's data yet.
    const missing = this.groups.slice(1).filter((id) => machines.get(id)?.layout === undefined);
    if (missing.length > 0) return `it has no replica of data group ${missing.join(", ")}`;
    for (const [group, machine] of machines) {
      if (group === METADATA_GROUP) continue;
      const queue = this.#machine(METADATA_GROUP).queueMismatch(machine);
      if (queue !== undefined)
        return `its replicas of group 0 and data group ${group} disagree on the last change to queue ${queue}`;
    }
    return undefined;
  }

  /** Drives the storage layer. Call it about every 10 ms while the snapshots are created and read. */
  tick(nowMs: MonotonicMs): void {
    const { storage } = this.#source;
    // Advance the checkpoint before the tick, which would otherwise start a smaller step of its own.
    for (const group of storage.groups) storage.group(group).pump(PUMP_BYTES);
    storage.tick(nowMs);
  }

  /** Reports the node's wall-clock time of a group's last entry, or undefined if the group has no clock anchor. */
  writtenAt(done: (atMs: WallTimeMs | undefined) => void, group: GroupId = METADATA_GROUP): void {
    readAnchor(this.#ports, group, (anchor) => {
      const now: ClusterTimeMs = this.#machine(group).now;
      done(anchor === undefined ? undefined : wallTime(anchor.wallMs + now - anchor.clusterMs));
    });
  }

  /** Checkpoints a group's state with this node as the only member, and creates a snapshot from it. */
  createSnapshot(done: StoreDone<SnapshotSender>, group: GroupId = METADATA_GROUP): void {
    const { nodeId, storage } = this.#source;
    const store = storage.group(group);
    const machine = this.#machine(group);
    // A source that is behind its target uses shipment numbers again. The target would discard those shipments.
    machine.forgetDeliveries();
    const { index, term } = this.lastOf(group);
    const membership = { index, membership: initialMembership([nodeId]) };
    const meta = { index, term, membership: encodeGroupMeta({ membership, recorded: [] }) };
    const begun = store.checkpoint(machine, meta, (made) => {
      if (made.ok) store.createSnapshot(done, index);
      else done(made);
    });
    assert(begun, "no other checkpoint may be running");
  }

  #machine(group: GroupId): QueueMachine {
    return must(this.#source.machines.get(group), "the directory has the group");
  }
}
