/**
 * The 16 bytes by which the cluster recognises a retried call: equal for equal callers, actions, queues, ids **and**
 * contents. Ids alone are not enough: some SDKs draw theirs from 48 bits, and copies of a process repeat them.
 */
import { randomFillSync } from "node:crypto";
import { crc32 } from "node:zlib";
import type { Crc32 } from "@kqueuey/base";
import { asKeyHash, type QueueId, type RequestId, withContent } from "@kqueuey/queue";
import type { CallContext, NewMessage, PackedBodies, ReceiveOptions } from "./broker.ts";
import { digestOf } from "./digests.ts";

const ID_BYTES = 16;
const POOL_BYTES = 4_096;

/** What a call asks for: a number for each content. Equal for all tries, so without what depends on the time. */
type Content = (crc: Crc32) => number;

export class RequestIds {
  readonly #isKnown: (id: Uint8Array) => boolean;
  #pool = new Uint8Array(0);
  #at = 0;

  /** `isKnown`: whether this node has seen a call with this id take effect. */
  constructor(isKnown: (id: Uint8Array) => boolean) {
    this.#isKnown = isKnown;
  }

  /** Equal for all tries of a call; without an id of the caller, fresh bytes for our own retries. */
  make(context: CallContext, action: string, queue: string, content: Content = () => 0): RequestId {
    const { principal, requestId, isFirstTry } = context;
    if (requestId === undefined) return { kind: "hash", hash: this.#draw() };
    const text = `${principal}\0${action}\0${queue}\0${requestId}`;
    const plain = digestOf(text, ID_BYTES);
    const hash = withContent(plain, content(crc32));
    // Whoever tries for the first time repeats nobody: another caller had the same id.
    if (isFirstTry === true) {
      return { kind: "hash", hash: this.#isKnown(hash) ? this.#draw() : hash };
    }
    // An older node, which knows a call by its id alone, took the first try.
    return { kind: "hash", hash: this.#isKnown(plain) ? plain : hash };
  }

  /** Whether this node has seen an earlier try of the call take effect. */
  tookEffect(context: CallContext, action: string, queue: string): boolean {
    if (context.requestId === undefined || context.isFirstTry === true) return false;
    return this.isOfRetry(this.make(context, action, queue));
  }

  /** Whether this node has seen a call with this id take effect: a further one is answered as that was. */
  isOfRetry(id: RequestId): boolean {
    return id.kind === "hash" && this.#isKnown(id.hash);
  }

  #draw(): Uint8Array {
    if (this.#at + ID_BYTES > this.#pool.length) {
      this.#pool = randomFillSync(new Uint8Array(POOL_BYTES));
      this.#at = 0;
    }
    this.#at += ID_BYTES;
    return this.#pool.subarray(this.#at - ID_BYTES, this.#at);
  }
}

/** Equal for all sends of a message with this key to a queue, whoever sends it and whatever it says. */
export function keyedId(queueId: QueueId, key: string): RequestId {
  const hash = digestOf(`${queueId}\0${key}`, ID_BYTES);
  return { kind: "hash", hash: asKeyHash(hash) };
}

/** Messages of a send. The same as `contentOfBodies` for those that are nothing but bodies. */
export function contentOfMessages(messages: readonly NewMessage[], crc: Crc32): number {
  const lengths = new Uint32Array(messages.length);
  let content = 0;
  messages.forEach(({ body }, at) => {
    lengths[at] = body.length;
    content = crc(body, content);
  });
  content = crc(new Uint8Array(lengths.buffer), content);
  const others = messages.map(({ delayMs, groupId, deduplicationId, attributes }) => {
    const named = attributes.map(({ name, type, value }) => [name, type, crc(value)]);
    return [delayMs, groupId, deduplicationId, ...named];
  });
  const isPlain = others.every((each) => each.every((part) => part === undefined));
  return isPlain ? content : contentOfValues(others, crc, content);
}

/** Packed messages of a send. */
export function contentOfBodies({ bytes, lengths }: PackedBodies, crc: Crc32): number {
  const { buffer, byteOffset, byteLength } = lengths;
  return crc(new Uint8Array(buffer, byteOffset, byteLength), crc(bytes));
}

/** Anything that JSON can say. */
export function contentOfValues(values: unknown, crc: Crc32, seed = 0): number {
  return crc(new TextEncoder().encode(JSON.stringify(values)), seed);
}

/** Contents of receives. Most ask for the same as the one before, and are spared the text. */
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
      // The wait is shorter with each try. The order is that of earlier versions: a try may come from one of them.
      const asked = {
        maxMessages,
        maxBytes,
        visibilityTimeoutMs,
        waitMs: 0,
        inFlightMax,
        attemptId,
      };
      this.#content = contentOfValues(asked, crc);
      this.#last = options;
    }
    return this.#content;
  }
}
