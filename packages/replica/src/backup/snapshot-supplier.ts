/**
 * Supplies snapshots of this node's replicas to the coordinator of a backup, which may be this node or a peer. It only
 * responds to requests, and the coordinator repeats those that get no response. A replica serves one backup at a time,
 * because a second snapshot would replace the one that is still being read.
 */
import type { GroupId, MonotonicMs, NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { SnapshotSender } from "@kqueuey/storage";
import type { FreezeSnapshot } from "../snapshot/freeze-snapshot.ts";
import type { BackupRequest, BackupResponse, SupplyState } from "../wire/backup-message.ts";
import { type GroupSnapshot, groupSnapshotOf } from "./group-snapshot.ts";

/** Either side gives up on the other after this much silence. */
export const SILENCE_MS_MAX = 20_000;
/** The store releases a snapshot after a minute without reads, so it is read at this interval while it waits. */
const KEEP_ALIVE_EVERY_MS = 20_000;

/** The parts of a replica that the supplier uses. */
export interface SupplyingReplica {
  readonly machine: Pick<QueueMachine, "archivedPeriods">;
  readonly freezeSnapshot: Pick<FreezeSnapshot, "abort" | "progress" | "request">;
}

/** The collaborators of {@link SnapshotSupplier}. */
export interface SnapshotSupplierDeps {
  replica(group: GroupId): SupplyingReplica | undefined;
  send(to: NodeId, group: GroupId, response: BackupResponse): void;
  later(task: () => void): void;
}

interface Supply {
  readonly group: GroupId;
  readonly attempt: number;
  readonly coordinator: NodeId;
  readonly replica: SupplyingReplica;
  taken: { readonly sender: SnapshotSender; readonly snapshot: GroupSnapshot } | undefined;
  heardMs: MonotonicMs;
  readMs: MonotonicMs;
}

/** The snapshots that this node is taking or serving, at most one per group. */
export class SnapshotSupplier {
  readonly #deps: SnapshotSupplierDeps;
  readonly #supplies = new Map<GroupId, Supply>();

  constructor(deps: SnapshotSupplierDeps) {
    this.#deps = deps;
  }

  /** Handles a coordinator's request. */
  onRequest(from: NodeId, group: GroupId, request: BackupRequest, nowMs: MonotonicMs): void {
    const { attempt } = request;
    if (request.kind === "prepare") this.#prepare(from, group, attempt, nowMs);
    const supply = this.#supplies.get(group);
    const report = (state: SupplyState): void =>
      this.#deps.send(from, group, { kind: "status", attempt, state });
    if (supply?.attempt !== attempt) {
      const isBusy = supply !== undefined && request.kind === "prepare";
      if (request.kind !== "release") report(isBusy ? "busy" : "failed");
      return;
    }
    supply.heardMs = nowMs;
    const offer = supply.taken?.snapshot;
    if (request.kind === "release") this.#end(supply);
    else if (offer === undefined) report(supply.replica.freezeSnapshot.progress);
    else if (request.kind === "read") this.#read(supply, offer, request.part);
    else if (request.kind === "renew") report("ready");
    else this.#deps.send(from, group, { kind: "offer", attempt, offer });
  }

  /** Releases the snapshots that are no longer wanted or whose replica was dropped, and keeps the others alive. */
  tick(nowMs: MonotonicMs): void {
    for (const supply of this.#supplies.values()) {
      const isDropped = this.#deps.replica(supply.group) !== supply.replica;
      if (isDropped || nowMs - supply.heardMs > SILENCE_MS_MAX) this.#end(supply);
      else if (nowMs - supply.readMs > KEEP_ALIVE_EVERY_MS) {
        supply.readMs = nowMs;
        supply.taken?.sender.readChunk(0, () => undefined);
      }
    }
  }

  #prepare(coordinator: NodeId, group: GroupId, attempt: number, nowMs: MonotonicMs): void {
    const current = this.#supplies.get(group);
    if (current !== undefined) {
      if (current.attempt === attempt || current.coordinator !== coordinator) return;
      // A node coordinates one attempt at a time, so a new attempt means that the previous one has ended.
      this.#end(current);
    }
    const replica = this.#deps.replica(group);
    if (replica === undefined) return;
    const times = { heardMs: nowMs, readMs: nowMs };
    const supply: Supply = { group, attempt, coordinator, replica, taken: undefined, ...times };
    this.#supplies.set(group, supply);
    replica.freezeSnapshot.request(attempt, (captured) => {
      if (captured === undefined) {
        this.#end(supply);
        return;
      }
      const snapshot = groupSnapshotOf(group, captured, replica.machine.archivedPeriods());
      supply.taken = { sender: captured.sender, snapshot };
    });
  }

  #read(supply: Supply, snapshot: GroupSnapshot, part: number): void {
    const { attempt, coordinator, group } = supply;
    supply.readMs = supply.heardMs;
    snapshot.read(part, (read) =>
      this.#deps.later(() => {
        if (!read.ok) this.#end(supply);
        const response: BackupResponse = read.ok
          ? { kind: "data", attempt, part, bytes: read.value }
          : { kind: "status", attempt, state: "failed" };
        this.#deps.send(coordinator, group, response);
      }),
    );
  }

  #end(supply: Supply): void {
    if (this.#supplies.get(supply.group) !== supply) return;
    this.#supplies.delete(supply.group);
    supply.replica.freezeSnapshot.abort();
    supply.taken?.sender.release();
  }
}
