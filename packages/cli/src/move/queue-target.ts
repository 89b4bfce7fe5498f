/**
 * A KQueuey queue as the target of a move. A batch with slots or keys is imported, so that the cluster decides which
 * message of a slot is the newer one. Any other batch is sent.
 */
import { randomInt, randomUUID } from "node:crypto";
import type { ImportedMessage, ImportResult, ListedGroup } from "@kqueuey/client";
import { KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import { type ClusterQueue, listPausedGroups } from "./cluster-queue.ts";
import { batchesOf, delayOf, type MovedMessage, timeToLiveOf } from "./message.ts";
import type { QueueTraits, SideDeps, Target } from "./sides.ts";

/** Half of a request is left for trace headers, keys and options. */
const BATCH_LIMITS = { bytes: RELAXED_LIMITS.batchBytes.max / 2, onePerGroup: false };
const CONFLICT = "not known to be newer than the message in the target's slot";
const UNIQUE_CONFLICT = "blocked by the message in the target's slot";

/** Stores messages in a KQueuey queue. */
export class QueueTarget implements Target {
  readonly identity: string;
  readonly stableIdentity: string;
  readonly traits: QueueTraits;
  readonly batchMax: number = RELAXED_LIMITS.batchEntries.max;
  readonly #queue: ClusterQueue;
  readonly #outcomes = new WeakMap<MovedMessage, string>();
  /** Messages with a slot but without an order are numbered as they are read. */
  readonly #ownSource = randomInt(2 ** 48 - 1);
  #ownSequence = 0;

  constructor(queue: ClusterQueue, deps: SideDeps) {
    this.identity = queue.identity;
    this.stableIdentity = queue.stableIdentity;
    this.traits = queue.traits;
    this.#queue = queue;
    if (queue.description.pausedAtMs !== undefined)
      deps.notify(
        `the target ${queue.name} is paused. To deliver its messages, run: ${queue.resumeCommand}`,
      );
  }

  pausedGroups(): Promise<readonly ListedGroup[]> {
    return listPausedGroups(this.#queue);
  }

  async room(): Promise<number> {
    const { client, name, description } = this.#queue;
    if (description.attributes.maxMessages === undefined) return Number.POSITIVE_INFINITY;
    const { available, inFlight, delayed, attributes } = await client.describeQueue(name);
    const { maxMessages = Number.POSITIVE_INFINITY } = attributes;
    return Math.max(0, maxMessages - available - inFlight - delayed);
  }

  async write(messages: readonly MovedMessage[]): Promise<number> {
    const unsent = messages.filter((message) => !this.#outcomes.has(message));
    for (const batch of batchesOf(unsent, BATCH_LIMITS)) {
      await (batch.some(needsImport) ? this.#import(batch) : this.#send(batch));
      // A batch that is repeated after an error keeps its numbers.
      this.#ownSequence += batch.length;
    }
    return messages.filter((message) => this.#outcomes.get(message) === "duplicate").length;
  }

  hasStored(message: MovedMessage): boolean {
    const outcome = this.#outcomes.get(message);
    return outcome === "stored" || outcome === "duplicate";
  }

  isSuperseded(message: MovedMessage): boolean {
    return this.#outcomes.get(message) === "superseded";
  }

  whyDeclined(message: MovedMessage): string | undefined {
    if (this.hasStored(message) || this.isSuperseded(message)) return undefined;
    return message.content.replace === false ? UNIQUE_CONFLICT : CONFLICT;
  }

  async #import(batch: readonly MovedMessage[]): Promise<void> {
    const { client, name } = this.#queue;
    const results = await client.importMessages(name, this.#convert(batch));
    for (const [at, { outcome }] of results.entries()) this.#record(batch[at], outcome);
  }

  async #send(batch: readonly MovedMessage[]): Promise<void> {
    const { client, name } = this.#queue;
    const messages = this.#convert(batch).map(({ importId, message }) => ({
      ...message,
      key: importId,
    }));
    // A batch with a key is one request, in which no message overtakes a rejected one of its FIFO group.
    const batchKey = { id: randomUUID(), createdAt: new Date() };
    const options = { batchKey, failures: "return", ids: true } as const;
    const { failures, ids = [] } = await client.queue(name).sendBatch(messages, options);
    for (const [at, each] of ids.entries())
      if (each !== undefined)
        this.#record(batch[at], each.duplicate === true ? "duplicate" : "stored");
    const failure = failures.find(({ error }) => error.code !== "CANCELLED") ?? failures[0];
    if (failure !== undefined) {
      const { code, message } = failure.error;
      throw new KQueueyError(
        code,
        `${name} has rejected ${batch[failure.index]?.label}: ${message}`,
      );
    }
  }

  #record(message: MovedMessage | undefined, outcome: ImportResult["outcome"]): void {
    if (message !== undefined) this.#outcomes.set(message, outcome);
  }

  #convert(batch: readonly MovedMessage[]): ImportedMessage[] {
    const nowMs = Date.now();
    return batch.map((moved, at) => {
      const { key: importId, originalKey: key, content } = moved;
      const ttlMs = timeToLiveOf(moved, nowMs);
      // A delay of 0 overrides the queue's own, whereas a time to live of 0 is invalid.
      const message = {
        key,
        delayMs: delayOf(moved, nowMs),
        ttlMs: ttlMs === 0 ? 1 : ttlMs,
        ...content,
      };
      if (content.slot === undefined) return { importId, message };
      const { order = { source: this.#ownSource, sequence: this.#ownSequence + at } } = moved;
      return { importId, message, order };
    });
  }
}

function needsImport({ key, originalKey = key, content }: MovedMessage): boolean {
  return originalKey !== key || content.slot !== undefined;
}
