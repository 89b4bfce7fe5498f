/**
 * The leader's side of snapshot transfers. It offers its newest checkpoint to a follower that needs compacted entries,
 * and serves the chunks that the follower requests.
 */
import type { LogIndex, MonotonicMs, NodeId, Term } from "@kqueuey/base";
import { equalBytes, logIndex } from "@kqueuey/base";
import type { GroupStore, SnapshotSender, StoreFailure } from "@kqueuey/storage";
import type { NodeEvents } from "../api/node-config.ts";
import type { SnapshotMessage } from "../wire/snapshot-message.ts";
import { type LogTransferEnd, logTransfer } from "./transfer-log.ts";

/** A transfer is abandoned if the follower requests nothing for this long after the offer. */
const IDLE_MS = 10_000;
/** The offer is repeated after this much silence, because it or the follower's last message may have been lost. */
const OFFER_AGAIN_MS = 1_000;

/** The rate limit for all followers together, so that a large transfer does not starve the leader's clients. */
const BYTES_PER_SECOND = 32 * 1_048_576;

/** The collaborators of {@link OutgoingSnapshots}. */
export interface OutgoingSnapshotsDeps {
  readonly store: Pick<GroupStore, "createSnapshot">;
  send(to: NodeId, message: SnapshotMessage): void;
  /** Reports the end of a transfer. Raft then replicates from `index`, or requests another snapshot on failure. */
  ended(to: NodeId, ok: boolean, index: LogIndex): void;
  /** Reports that the snapshot for `to` is being prepared, or that `to` has requested a further chunk. */
  progressed(to: NodeId, nowMs: MonotonicMs): void;
  readonly log: NodeEvents["log"];
  /** Schedules an I/O completion for the engine's next run. */
  later(task: () => void): void;
  failed(failure: StoreFailure): void;
}

interface Transfer {
  readonly term: Term;
  sender: SnapshotSender | undefined;
  lastRequestMs: MonotonicMs;
  lastOfferedMs: MonotonicMs;
  /** The highest chunk that the follower has requested, or -1. A follower that is stuck repeats its requests. */
  highestChunk: number;
  /** Defined once the snapshot has been offered. */
  logEnd: LogTransferEnd | undefined;
  hasEnded: boolean;
}

/** The leader's snapshot transfers, at most one per follower. */
export class OutgoingSnapshots {
  readonly #deps: OutgoingSnapshotsDeps;
  readonly #transfers = new Map<NodeId, Transfer>();
  /** The requested chunks, in order of arrival. */
  readonly #requested: {
    readonly to: NodeId;
    readonly sender: SnapshotSender;
    readonly chunkIndex: number;
  }[] = [];
  /** When the rate limit allows the next chunk to be sent. */
  #nextSendMs = 0;
  #tickedAtMs = 0;

  constructor(deps: OutgoingSnapshotsDeps) {
    this.#deps = deps;
  }

  /** The transfers in progress, for the invariant checks. */
  get transfers(): ReadonlyMap<NodeId, Readonly<Transfer>> {
    return this.#transfers;
  }

  get isSending(): boolean {
    return this.#transfers.size > 0;
  }

  /** Starts a transfer to `to`. If there is no checkpoint yet, it fails and Raft requests it again. */
  start(to: NodeId, term: Term, nowMs: MonotonicMs): void {
    if (this.#transfers.has(to)) return;
    const transfer: Transfer = {
      term,
      sender: undefined,
      lastRequestMs: nowMs,
      lastOfferedMs: nowMs,
      highestChunk: -1,
      logEnd: undefined,
      hasEnded: false,
    };
    this.#transfers.set(to, transfer);
    this.#deps.store.createSnapshot((result) => {
      this.#deps.later(() => {
        if (!result.ok) {
          this.#deps.failed(result.failure);
          this.#end(to, result.failure.message);
          return;
        }
        if (transfer.hasEnded) {
          result.value.release();
          return;
        }
        transfer.sender = result.value;
        const fields = { to, index: result.value.meta.index, bytes: result.value.bytes };
        transfer.logEnd = logTransfer(this.#deps.log, "send", fields, transfer.lastRequestMs);
        this.#deps.send(to, { kind: "offer", term, manifest: result.value.manifest });
      });
    });
  }

  /** Handles a follower's chunk request or completion message. */
  onMessage(from: NodeId, message: SnapshotMessage, nowMs: MonotonicMs): void {
    const transfer = this.#transfers.get(from);
    if (message.kind === "want") {
      const sender = transfer?.sender;
      if (transfer === undefined || sender === undefined || !equalBytes(sender.id, message.id)) {
        this.#deps.send(from, { kind: "gone", id: message.id });
        return;
      }
      transfer.lastRequestMs = nowMs;
      const { chunkIndex } = message;
      if (chunkIndex >= sender.chunkCount) return;
      if (chunkIndex > transfer.highestChunk) this.#deps.progressed(from, nowMs);
      transfer.highestChunk = Math.max(transfer.highestChunk, chunkIndex);
      // A follower repeats a request that is slow, so do not queue the same chunk twice.
      const isQueued = this.#requested.some(
        (each) => each.to === from && each.sender === sender && each.chunkIndex === chunkIndex,
      );
      if (!isQueued) this.#requested.push({ to: from, sender, chunkIndex });
      this.#sendChunks(nowMs);
    } else if (message.kind === "done") {
      if (transfer?.sender !== undefined && equalBytes(transfer.sender.id, message.id)) {
        this.#end(from, message.installed ? undefined : "the follower could not install it");
      }
    }
  }

  /** Sends rate-limited chunks, repeats unanswered offers, and abandons idle transfers. */
  tick(nowMs: MonotonicMs): void {
    this.#tickedAtMs = nowMs;
    this.#sendChunks(nowMs);
    for (const [to, transfer] of this.#transfers) {
      const { sender, term } = transfer;
      if (sender === undefined) {
        // A large snapshot takes minutes to prepare, and the follower has nothing to request meanwhile.
        transfer.lastRequestMs = nowMs;
        this.#deps.progressed(to, nowMs);
      } else if (nowMs - transfer.lastRequestMs > IDLE_MS) {
        this.#end(to, `the follower has not responded for ${IDLE_MS / 1_000} seconds`);
      } else if (
        nowMs - Math.max(transfer.lastRequestMs, transfer.lastOfferedMs) >
        OFFER_AGAIN_MS
      ) {
        transfer.lastOfferedMs = nowMs;
        this.#deps.send(to, { kind: "offer", term, manifest: sender.manifest });
      }
    }
  }

  /** Aborts all transfers after a step-down. The next leader offers its own snapshot. */
  stopAll(): void {
    for (const to of [...this.#transfers.keys()])
      this.#end(to, "this node is no longer the leader");
  }

  #sendChunks(nowMs: MonotonicMs): void {
    while (this.#nextSendMs <= nowMs) {
      const next = this.#requested.shift();
      if (next === undefined) return;
      const { to, sender, chunkIndex } = next;
      if (this.#transfers.get(to)?.sender !== sender) continue;
      const bytes = sender.bytes / sender.chunkCount;
      this.#nextSendMs = nowMs + (bytes * 1_000) / BYTES_PER_SECOND;
      this.#read(to, sender, chunkIndex);
    }
  }

  #read(to: NodeId, sender: SnapshotSender, chunkIndex: number): void {
    sender.readChunk(chunkIndex, (result) => {
      this.#deps.later(() => {
        if (this.#transfers.get(to)?.sender !== sender) return;
        if (result.ok) {
          this.#deps.send(to, { kind: "chunk", id: sender.id, chunkIndex, bytes: result.value });
        } else {
          this.#deps.failed(result.failure);
          this.#end(to, result.failure.message);
        }
      });
    });
  }

  /** `why` is the reason for a failure, or undefined if the follower has the snapshot. */
  #end(to: NodeId, why: string | undefined): void {
    const transfer = this.#transfers.get(to);
    if (transfer === undefined) return;
    transfer.hasEnded = true;
    this.#transfers.delete(to);
    transfer.sender?.release();
    transfer.logEnd?.(why, this.#tickedAtMs);
    this.#deps.ended(to, why === undefined, transfer.sender?.meta.index ?? logIndex(0));
  }
}
