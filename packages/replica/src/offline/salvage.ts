/**
 * Creates a snapshot of everything on one node's disk, from which a cluster that has permanently lost its quorum can be
 * rebuilt. The snapshot includes the whole Raft log, even entries that were never known to be committed.
 */
import {
  assert,
  type ClusterTimeMs,
  type LogIndex,
  type MonotonicMs,
  type NodeId,
  type Term,
  type WallTimeMs,
  wallTime,
} from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type {
  GroupStore,
  NodeStorage,
  SnapshotSender,
  StoragePorts,
  StoreDone,
} from "@kqueuey/storage";
import { readAnchor } from "../clock/clock-anchor.ts";
import { initialMembership } from "../membership/bootstrap.ts";
import { encodeGroupMeta } from "../wire/group-meta.ts";

const PUMP_BYTES = 1024 * 1024;

/** The loaded storage and state of a stopped node. */
export interface SalvageSource {
  readonly storage: NodeStorage;
  readonly store: GroupStore;
  readonly machine: QueueMachine;
  readonly nodeId: NodeId;
}

/** Exports the state of a verified data directory as a snapshot. */
export class Salvage {
  readonly #source: SalvageSource;
  readonly #ports: StoragePorts;

  constructor(source: SalvageSource, ports: StoragePorts) {
    this.#source = source;
    this.#ports = ports;
  }

  /**
   * The position of the last log entry. Of several nodes, the one with the highest term has the most data. If the terms
   * are equal, the highest index decides.
   */
  get last(): { readonly term: Term; readonly index: LogIndex } {
    return this.#source.store.recovered.last;
  }

  /** Drives the storage layer. Call it about every 10 ms while the snapshot is created and read. */
  tick(nowMs: MonotonicMs): void {
    // Advance the checkpoint before the tick, which would otherwise start a smaller step of its own.
    this.#source.store.pump(PUMP_BYTES);
    this.#source.storage.tick(nowMs);
  }

  /** Reports the node's wall-clock time of the last entry, or undefined if it has no clock anchor. */
  writtenAt(done: (atMs: WallTimeMs | undefined) => void): void {
    const { machine, store } = this.#source;
    readAnchor(this.#ports, store.group, (anchor) => {
      const now: ClusterTimeMs = machine.now;
      done(anchor === undefined ? undefined : wallTime(anchor.wallMs + now - anchor.clusterMs));
    });
  }

  /** Checkpoints the state with this node as the only member, and creates a snapshot from it. */
  createSnapshot(done: StoreDone<SnapshotSender>): void {
    const { machine, nodeId, store } = this.#source;
    const { index, term } = this.last;
    const membership = { index, membership: initialMembership([nodeId]) };
    const meta = { index, term, membership: encodeGroupMeta({ membership, recorded: [] }) };
    const begun = store.checkpoint(machine, meta, (made) => {
      if (made.ok) store.createSnapshot(done, index);
      else done(made);
    });
    assert(begun, "no other checkpoint may be running");
  }
}
