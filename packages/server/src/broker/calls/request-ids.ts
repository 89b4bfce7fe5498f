/**
 * Derives the 16-byte id by which the cluster recognises a retried call. It covers the principal, action, queue, the
 * caller's request id **and** the content. The caller's id alone is not enough: some SDKs use only 48 random bits, and
 * cloned processes repeat their ids.
 */

import type { Crc32, GroupId } from "@kqueuey/base";
import {
  asKeyHash,
  type QueueId,
  type RequestId,
  requestIdBytes,
  withContent,
} from "@kqueuey/queue";
import { isCollision, METADATA_GROUP } from "@kqueuey/replica";
import { nodeCrc32 } from "../../host/crc32.ts";
import type { Host } from "../../host/host-port.ts";
import type { CallContext, NewMessage, PackedBodies, ReceiveOptions } from "../broker.ts";
import { withoutKeySuffix } from "../messages/child-keys.ts";
import { digestOf } from "../messages/digests.ts";
import { hasJobOptions, storedOptionsOf } from "../messages/job-options.ts";
import { contentOfMetadata } from "../messages/metadata-content.ts";

const ID_BYTES = 16;
const POOL_BYTES = 4_096;

/** Computes a checksum of a call's content. It must be equal for all attempts, so it excludes time-dependent values. */
type Content = (crc: Crc32) => number;

/** Creates the request ids of commands. */
export class RequestIds {
  readonly #host: Host;
  readonly #isKnown: (id: Uint8Array) => boolean;
  #pool: Uint8Array = new Uint8Array(0);
  #at = 0;

  /** `isKnown` returns whether the local replica has applied a call with the given id. */
  constructor(host: Host, isKnown: (id: Uint8Array) => boolean) {
    this.#host = host;
    this.#isKnown = isKnown;
  }

  /**
   * Returns an id that is equal for all attempts of a call. If the caller gave none, a random id protects the broker's
   * own retries.
   */
  make(context: CallContext, action: string, queue: string, content: Content = () => 0): RequestId {
    const { principal, requestId, isFirstTry } = context;
    if (requestId === undefined) return { kind: "hash", hash: this.#draw() };
    const text = `${principal}\0${action}\0${queue}\0${requestId}`;
    const plain = digestOf(text, ID_BYTES);
    const hash = withContent(plain, content(nodeCrc32));
    if (isFirstTry === true) {
      return { kind: "hash", hash: isCollision(hash, this.#isKnown) ? this.#draw() : hash };
    }
    // The first attempt may be in migrated data, whose oldest ids do not cover the content.
    return { kind: "hash", hash: this.#isKnown(plain) ? plain : hash };
  }

  /** Returns whether the local replica has applied an earlier attempt of the call. */
  tookEffect(context: CallContext, action: string, queue: string): boolean {
    if (context.requestId === undefined || context.isFirstTry === true) return false;
    return this.isRetry(this.make(context, action, queue));
  }

  /** Returns whether the local replica has applied a call with this id. A retry then gets the original result. */
  isRetry(id: RequestId): boolean {
    return id.kind === "hash" && this.#isKnown(id.hash);
  }

  #draw(): Uint8Array {
    if (this.#at + ID_BYTES > this.#pool.length) {
      this.#pool = this.#host.randomBytes(POOL_BYTES);
      this.#at = 0;
    }
    this.#at += ID_BYTES;
    return this.#pool.subarray(this.#at - ID_BYTES, this.#at);
  }
}

/**
 * Returns true if the leader must check that a call's request id is new. For group 0, `RequestIds` checks that against
 * the local replica, but a node may have no replica of a data group.
 */
export function isFirstTryAt(group: GroupId, context: CallContext): boolean {
  return context.isFirstTry === true && context.requestId !== undefined && group !== METADATA_GROUP;
}

/** Returns a copy of a command with a random request id, after the leader found its id to be a collision. */
export function withRandomRequestId(host: Host, command: Uint8Array): Uint8Array {
  const copy = new Uint8Array(command);
  const hash = requestIdBytes(copy)?.subarray(1);
  hash?.set(host.randomBytes(hash.length));
  return copy;
}

/** Returns the id for a deduplication key. It depends only on the queue and the key, not on the sender or the body. */
export function deduplicationRequestId(
  queueId: QueueId,
  key: string,
): Extract<RequestId, { kind: "hash" }> {
  const hash = digestOf(`${queueId}\0${key}`, ID_BYTES);
  return { kind: "hash", hash: asKeyHash(hash) };
}

/** Returns the content checksum of a send. For messages that can be packed, it equals `contentOfBodies`. */
export function contentOfMessages(messages: readonly NewMessage[], crc: Crc32): number {
  // A small buffer from Node's pool needs no allocation outside V8's heap.
  const lengths = Buffer.allocUnsafe(4 * messages.length);
  let content = 0;
  messages.forEach(({ body }, at) => {
    lengths.writeUInt32LE(body.length, 4 * at);
    content = crc(body, content);
  });
  content = crc(lengths, content);
  const others = messages.map((message) => {
    const { delayMs, groupId, deduplicationId, attributes } = message;
    const named = attributes.map(({ name, type, value }) => [name, type, crc(value)]);
    // The key of a joining parent and the suffix of a child's key may change between attempts.
    const key = message.job?.joins ? undefined : withoutKeySuffix(deduplicationId);
    const fields = [delayMs, groupId, key, ...named];
    return hasJobOptions(message) ? [storedOptionsOf(message), ...fields] : fields;
  });
  const isPlain = others.every((each) => each.every((part) => part === undefined));
  return isPlain ? content : contentOfValues(others, crc, content);
}

/** Returns the content checksum of a packed send. */
export function contentOfBodies({ bytes, lengths, metadata }: PackedBodies, crc: Crc32): number {
  const { buffer, byteOffset, byteLength } = lengths;
  const content = crc(new Uint8Array(buffer, byteOffset, byteLength), crc(bytes));
  return metadata === undefined ? content : contentOfMetadata(metadata, crc, content);
}

/** Returns the content checksum of any JSON-serialisable value. */
export function contentOfValues(values: unknown, crc: Crc32, seed = 0): number {
  return crc(Buffer.from(JSON.stringify(values)), seed);
}

/**
 * Computes the content checksum of receives. It caches the last result, because most receives repeat the same options.
 */
export class ReceiveContents {
  #last: ReceiveOptions = { maxMessages: 0 };
  #content = 0;

  of(options: ReceiveOptions, crc: Crc32): number {
    const { maxMessages, maxBytes, visibilityTimeoutMs, inFlightMax, attemptId } = options;
    const last = this.#last;
    if (
      maxMessages !== last.maxMessages ||
      maxBytes !== last.maxBytes ||
      visibilityTimeoutMs !== last.visibilityTimeoutMs ||
      inFlightMax !== last.inFlightMax ||
      attemptId !== last.attemptId
    ) {
      // The wait time shrinks with each retry, so it is set to 0. The order of the properties must stay as in earlier
      // versions, because a node of such a version may handle another attempt.
      const fields = {
        maxMessages,
        maxBytes,
        visibilityTimeoutMs,
        waitMs: 0,
        inFlightMax,
        attemptId,
      };
      this.#content = contentOfValues(fields, crc);
      this.#last = options;
    }
    return this.#content;
  }
}
