/**
 * The follower's side of a snapshot transfer. It requests the missing chunks, a few at a time, and installs the
 * snapshot when it has all of them. Received chunks survive a broken connection and a restart.
 */
import type { LogIndex, MonotonicMs, NodeId, Term } from "@kqueuey/base";
import { equalBytes } from "@kqueuey/base";
import type { CheckpointMeta, GroupStore, SnapshotInstaller, StoreFailure } from "@kqueuey/storage";
import type { NodeEvents } from "../api/node-config.ts";
import type { SnapshotMessage } from "../wire/snapshot-message.ts";
import { type LogTransferEnd, logTransfer } from "./transfer-log.ts";

/** The maximum number of outstanding chunk requests. */
export const WINDOW_CHUNKS = 4;
/** A chunk that has not arrived within this time is requested again. */
const CHUNK_TIMEOUT_MS = 2_000;
/** After a transfer fails for lack of disk space, offers are ignored for this long. */
const NO_SPACE_BACKOFF_MS = 2_000;

/** The collaborators of {@link IncomingSnapshot}. */
export interface IncomingSnapshotDeps {
  readonly store: Pick<GroupStore, "beginInstall">;
  send(to: NodeId, message: SnapshotMessage): void;
  later(task: () => void): void;
  /** Asks Raft for permission to replace the state. Returns false if Raft no longer needs the snapshot. */
  begin(meta: CheckpointMeta): boolean;
  /** Returns true if this node knows that all entries up to `index` are committed. */
  isPast(index: LogIndex): boolean;
  /** Reports that the installation failed after `begin`. */
  aborted(): void;
  /** Reports that the snapshot is now the group's durable state and must be loaded. */
  installed(meta: CheckpointMeta): void;
  /** Reports that the disk has no space for the snapshot that ends at `index`. */
  didNotFit(index: LogIndex): void;
  failed(failure: StoreFailure): void;
  readonly log: NodeEvents["log"];
}

/** A snapshot that is being received or installed. */
export interface Transfer {
  readonly from: NodeId;
  readonly manifest: Uint8Array;
  readonly installer: SnapshotInstaller;
  /** The time at which each outstanding chunk was requested. */
  readonly requested: Map<number, MonotonicMs>;
  /** The chunks that have arrived and are being written. */
  readonly writing: Set<number>;
  readonly logEnd: LogTransferEnd;
  nextChunk: number;
  installing: boolean;
  /** True once the snapshot is durable, while its state is being loaded. */
  isInstalled: boolean;
}

/** Receives and installs one snapshot at a time. */
export class IncomingSnapshot {
  readonly #deps: IncomingSnapshotDeps;
  #transfer: Transfer | undefined;
  #opening = false;
  #nowMs = 0;
  #backoffUntilMs = 0;

  constructor(deps: IncomingSnapshotDeps) {
    this.#deps = deps;
  }

  /** The transfer in progress. */
  get transfer(): Readonly<Transfer> | undefined {
    return this.#transfer;
  }

  /** True from an offer until the state is replaced or the transfer is abandoned. */
  get busy(): boolean {
    return this.#opening || this.#transfer !== undefined;
  }

  /** Handles a snapshot message from the leader. `now.term` and `now.applied` filter out stale offers. */
  onMessage(
    from: NodeId,
    message: SnapshotMessage,
    now: { readonly ms: MonotonicMs; readonly term: Term; readonly applied: number },
  ): void {
    switch (message.kind) {
      case "offer":
        if (message.term >= now.term) this.#onOffer(from, message.manifest, now);
        return;
      case "chunk":
        this.#onChunk(message, now.ms);
        return;
      case "gone":
        // Once all chunks have arrived, the transfer no longer needs the sender. Ignore `gone` then, because it may be
        // the response to a duplicate request.
        if (this.#isCurrent(message.id) && this.#transfer?.installing === false) {
          this.#end("the sender no longer offers it");
        }
        return;
      case "want":
      case "done":
      case "query":
      case "size":
      case "request":
        return;
    }
  }

  /** Reports that the installed state is loaded. No other snapshot is accepted before that. */
  loaded(): void {
    this.#end(
      this.#transfer?.isInstalled ? undefined : "the replica has loaded its own checkpoint",
    );
  }

  /** Requests overdue chunks again and keeps the request window full. */
  tick(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    const transfer = this.#transfer;
    if (transfer === undefined || transfer.installing) return;
    for (const [chunkIndex, requestedMs] of transfer.requested) {
      if (nowMs - requestedMs > CHUNK_TIMEOUT_MS) this.#requestChunk(transfer, chunkIndex, nowMs);
    }
    this.#requestMore(transfer, nowMs);
  }

  #onOffer(
    from: NodeId,
    manifest: Uint8Array,
    now: { readonly ms: MonotonicMs; readonly applied: number },
  ): void {
    if (this.#opening || now.ms < this.#backoffUntilMs) return;
    if (this.#transfer?.installing === true) {
      this.#confirmIfInstalled(this.#transfer, from, manifest);
      return;
    }
    // Ignore a repeated offer. Overdue chunks are requested again anyway.
    if (this.#transfer?.from === from && equalBytes(this.#transfer.manifest, manifest)) return;
    this.#opening = true;
    this.#end("another snapshot was offered");
    const own = manifest.slice();
    this.#deps.store.beginInstall(own, (result) => {
      this.#deps.later(() => {
        this.#opening = false;
        if (!result.ok) {
          this.#deps.failed(result.failure);
          return;
        }
        const installer = result.value;
        if (installer.meta.index <= now.applied) {
          // This node has already applied the snapshot's index, so its earlier response was lost. Report success.
          // Otherwise the leader, which has compacted its log, would keep offering the snapshot.
          installer.abort();
          this.#deps.send(from, { kind: "done", id: installer.id, installed: true });
          return;
        }
        const fields = { from, index: installer.meta.index, missingChunks: installer.missingCount };
        const transfer: Transfer = {
          from,
          manifest: own,
          installer,
          requested: new Map(),
          writing: new Set(),
          logEnd: logTransfer(this.#deps.log, "receive", fields, now.ms),
          nextChunk: 0,
          installing: false,
          isInstalled: false,
        };
        this.#transfer = transfer;
        this.#requestMore(transfer, now.ms);
      });
    });
  }

  #onChunk(
    message: { readonly id: Uint8Array; readonly chunkIndex: number; readonly bytes: Uint8Array },
    nowMs: MonotonicMs,
  ): void {
    const transfer = this.#transfer;
    if (transfer === undefined || !this.#isCurrent(message.id)) return;
    const { chunkIndex } = message;
    if (!transfer.requested.has(chunkIndex) || transfer.writing.has(chunkIndex)) return;
    transfer.writing.add(chunkIndex);
    transfer.installer.accept(chunkIndex, message.bytes, (result) => {
      this.#deps.later(() => {
        if (this.#transfer !== transfer) return;
        transfer.writing.delete(chunkIndex);
        if (!result.ok) {
          this.#failed(transfer, result.failure);
          return;
        }
        if (result.value.accepted) transfer.requested.delete(chunkIndex);
        else this.#requestChunk(transfer, chunkIndex, nowMs);
        this.#requestMore(transfer, nowMs);
      });
    });
  }

  #requestMore(transfer: Transfer, nowMs: MonotonicMs): void {
    if (transfer.installing) return;
    while (transfer.requested.size < WINDOW_CHUNKS) {
      const chunkIndex = transfer.installer.nextMissing(transfer.nextChunk);
      if (chunkIndex === undefined) break;
      transfer.nextChunk = chunkIndex + 1;
      this.#requestChunk(transfer, chunkIndex, nowMs);
    }
    if (transfer.requested.size === 0 && transfer.installer.missingCount === 0)
      this.#install(transfer);
  }

  #requestChunk(transfer: Transfer, chunkIndex: number, nowMs: MonotonicMs): void {
    transfer.requested.set(chunkIndex, nowMs);
    this.#deps.send(transfer.from, { kind: "want", id: transfer.installer.id, chunkIndex });
  }

  #install(transfer: Transfer): void {
    const { installer } = transfer;
    if (!this.#deps.begin(installer.meta)) {
      this.#end("the replica no longer needs it");
      installer.abort();
      const installed = this.#deps.isPast(installer.meta.index);
      this.#deps.send(transfer.from, { kind: "done", id: installer.id, installed });
      return;
    }
    transfer.installing = true;
    installer.install((result) => {
      this.#deps.later(() => {
        if (!result.ok) {
          this.#deps.aborted();
          this.#failed(transfer, result.failure);
          return;
        }
        transfer.isInstalled = true;
        this.#deps.installed(result.value);
        this.#deps.send(transfer.from, { kind: "done", id: installer.id, installed: true });
      });
    });
  }

  #failed({ from, installer }: Transfer, failure: StoreFailure): void {
    this.#end(failure.message);
    if (failure.code === "no-space") {
      // Without a response, the leader would offer the same snapshot forever, even after its queues have drained.
      this.#deps.send(from, { kind: "done", id: installer.id, installed: false });
      this.#backoffUntilMs = this.#nowMs + NO_SPACE_BACKOFF_MS;
      this.#deps.didNotFit(installer.meta.index);
    }
    this.#deps.failed(failure);
  }

  /** `why` is the reason for a failure, or undefined if the snapshot is now the replica's state. */
  #end(why: string | undefined): void {
    this.#transfer?.logEnd(why, this.#nowMs);
    this.#transfer = undefined;
  }

  /** Confirms the installation again if the same snapshot is offered, because the first confirmation was lost. */
  #confirmIfInstalled(
    { isInstalled, installer, manifest: own }: Transfer,
    from: NodeId,
    manifest: Uint8Array,
  ): void {
    if (!isInstalled || !equalBytes(own, manifest)) return;
    this.#deps.send(from, { kind: "done", id: installer.id, installed: true });
  }

  #isCurrent(id: Uint8Array): boolean {
    return this.#transfer !== undefined && equalBytes(this.#transfer.installer.id, id);
  }
}
