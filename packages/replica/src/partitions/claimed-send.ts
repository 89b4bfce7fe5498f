/**
 * Resolves a claim of a deduplication key that this send cannot complete, because it was made for another slot or
 * message group, or is being revoked. Either a partition has the claimed message, and this send is its duplicate, or
 * the claim is revoked in every partition. See key-claim.ts in the queue package.
 */
import {
  claimedFingerprint,
  commandForPartition,
  hashAtPartition,
  type KeyClaim,
  type Partition,
  type QueueId,
  queueIdOf,
} from "@kqueuey/queue";
import { type EngineReply, failure } from "../api/engine-request.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import { listOf } from "./partition-list.ts";
import { isRejected, type PartitionedCall, rejected } from "./partitioned-call.ts";

const UNFINISHED = failure(
  "UNAVAILABLE",
  "a send with this deduplication id and another slot or message group has begun but not finished: retry the request, or repeat that send if it has failed",
);

/** The resolution of one round's claim. */
export class ClaimedSend {
  readonly #call: PartitionedCall;
  readonly #claim: KeyClaim;
  readonly #queueId: QueueId;
  readonly #onRevoked: (() => void) | undefined;
  /** The partitions that are known to have the revocation. */
  readonly #revoked = new Set<QueueId>();

  /** `onRevoked` is undefined in the last round, whose claim must not be revoked. */
  constructor(call: PartitionedCall, claim: KeyClaim, onRevoked: (() => void) | undefined) {
    this.#call = call;
    this.#claim = claim;
    this.#queueId = queueIdOf(claim.send);
    this.#onRevoked = onRevoked;
  }

  /**
   * Ends the call with the outcome of the claimed message, or calls `onRevoked`. The list of partitions is read again
   * after the revocations. If it has no new partition, the newest generation recorded them before any seal, so the
   * message cannot get past it to a later generation.
   */
  resolve(): void {
    const call = this.#call;
    call.inner.call(METADATA_GROUP, { kind: "locate", queueId: this.#queueId }, (found) => {
      const list = found.kind === "found" ? listOf(found.entry) : undefined;
      if (list === undefined)
        call.end(found.kind === "found" ? rejected("queue-not-found") : found);
      else if (list.partitions.every(({ queueId }) => this.#revoked.has(queueId)))
        this.#onRevoked?.();
      else this.#findOriginal(list.partitions);
    });
  }

  #findOriginal(partitions: readonly Partition[]): void {
    this.#findHolders(partitions, this.#claim.sendHash, (holders, problem) => {
      this.#propose(holders, this.#claim.send, (other) => {
        const reply = other ?? problem;
        if (reply === undefined) this.#revoke(partitions);
        else this.#call.end(reply);
      });
    });
  }

  #revoke(partitions: readonly Partition[]): void {
    const onRevoked = this.#onRevoked;
    if (onRevoked === undefined) {
      this.#call.end(UNFINISHED);
      return;
    }
    this.#findHolders(partitions, this.#claim.nextClaimHash, (holders) => {
      // The next round proves that the revocation is complete. Repeating it in newer partitions would outlast the key.
      if (holders.length > 0 && this.#revoked.size > 0) {
        onRevoked();
        return;
      }
      this.#propose(partitions, this.#claim.revocation, (other) => {
        if (other === undefined || isSent(other)) this.resolve();
        else this.#call.end(other);
      });
    });
  }

  /** Reports the partitions that know a request id, and the failure of any partition that could not tell. */
  #findHolders(
    partitions: readonly Partition[],
    hash: Uint8Array,
    done: (holders: readonly Partition[], problem: EngineReply | undefined) => void,
  ): void {
    this.#call.callEach(
      partitions,
      ({ queueId }) => ({ kind: "isKnown", hash: hashAtPartition(hash, this.#queueId, queueId) }),
      (replies) => {
        const knows = replies.map((reply) => reply.kind === "known" && reply.isKnown);
        done(
          partitions.filter((_, at) => knows[at] === true),
          replies.find(({ kind }) => kind !== "known"),
        );
      },
    );
  }

  /** Proposes a command, and reports a reply that is not a revocation, preferably that of the original message. */
  #propose(
    partitions: readonly Partition[],
    command: Uint8Array,
    done: (other: EngineReply | undefined) => void,
  ): void {
    this.#call.callEach(
      partitions,
      ({ queueId }) => ({ kind: "command", command: commandForPartition(command, queueId) }),
      (replies) => {
        for (const [at, { queueId }] of partitions.entries())
          if (isRevocation(replies[at])) this.#revoked.add(queueId);
        const others = replies.filter((reply) => !isRevocation(reply));
        const other = others.find(isSent) ?? others[0];
        // A partition that has just been removed does not mean that the queue is gone.
        done(other !== undefined && isRejected(other, "queue-not-found") ? UNFINISHED : other);
      },
    );
  }
}

/** Whether the reply to a claimed message says that a revocation has taken its request id. */
export function isRevocation(reply: EngineReply | undefined): boolean {
  return reply?.kind === "outcome" && claimedFingerprint(reply.outcome) !== undefined;
}

function isSent(reply: EngineReply): boolean {
  return reply.kind === "outcome" && reply.outcome.kind === "sent";
}
