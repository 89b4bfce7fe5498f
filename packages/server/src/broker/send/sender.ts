/**
 * Implements send. A node validates messages against its local replica of the queue's attributes, which may be stale.
 * If validation fails, it is repeated with the leader's attributes. If it passes, the command carries a precondition,
 * so that the leader can detect that the attributes have changed.
 */

import type { Crc32 } from "@kqueuey/base";
import { must } from "@kqueuey/base";
import { failWholeBatch, isBatchKey, KQueueyError } from "@kqueuey/contract";
import type { QueueAttributes, SentOutcome, StoredMessage } from "@kqueuey/queue";
import {
  isReplacement,
  messageId,
  messageIdRange,
  sequence,
  sequenceNumberOf,
} from "@kqueuey/queue";
import { type SentMessage, sendPrecondition } from "@kqueuey/replica";
import type { CallContext, NewMessage, PackedBodies, PackedSent, SendResult } from "../broker.ts";
import { unpackBodies } from "../broker.ts";
import { isNothingStored, throwAsPartial } from "../calls/engine-call.ts";
import type { MessageCalls } from "../calls/queue-calls.ts";
import {
  contentOfBodies,
  contentOfMessages,
  deduplicationRequestId,
} from "../calls/request-ids.ts";
import {
  type Validation,
  validateBatch,
  withoutInvalidOptions,
} from "../messages/batch-validation.ts";
import { wantsRetentionFromDue, withRetentionFromDue } from "../messages/due-retention.ts";
import { withUniqueKeys } from "../messages/fifo-messages.ts";
import { hasSlot } from "../messages/job-options.ts";
import { delayWarning, hasLongDelay } from "../messages/message-limits.ts";
import { sendCommandOf } from "../messages/message-records.ts";
import { resultOwnerOf } from "../messages/ownership.ts";
import { batchRequestId, withBatchKey } from "./batch-keys.ts";
import { BatchOrder } from "./batch-order.ts";
import { CommandWriterPool } from "./command-writer-pool.ts";
import { DuplicateDetector, markRepeats, type SendCall } from "./duplicates.ts";
import { packedBytes, packedEncoderFor } from "./packed-send.ts";

/** The checksum and clock that `Sender` uses. */
export interface SenderDeps {
  readonly crc32: Crc32;
}

/** Maximum number of validations per call. Each repeat means that the queue's attributes changed concurrently. */
const VALIDATIONS_MAX = 100;

/** A send call, and for a keyed message to a standard queue whether this is the call's first attempt. */
type StoreCall = SendCall & {
  readonly isFirstAttempt?: Promise<boolean>;
  /** Reports the message that has the key, if an earlier command may have stored it. */
  readonly onKnownKey?: (original: StoredMessage) => void;
};

/** A message of a batch whose deduplication key its standard queue already had. */
interface KnownKey {
  readonly position: number;
  readonly original: StoredMessage;
  /** Sends the message again. */
  readonly repeat: () => Promise<readonly SendResult[]>;
}

/** The messages that a send command has stored. */
interface Stored {
  readonly count: number;
  /** Whether two of them may be the same message. */
  readonly mayRepeat: boolean;
  at(ordinal: number): SentMessage;
}

/** Serves the broker's send calls. */
export class Sender {
  readonly #calls: MessageCalls;
  readonly #deps: SenderDeps;
  readonly #writers = new CommandWriterPool();
  readonly #duplicates: DuplicateDetector;

  constructor(calls: MessageCalls, deps: SenderDeps) {
    this.#calls = calls;
    this.#deps = deps;
    this.#duplicates = new DuplicateDetector(calls);
  }

  async send(
    caller: CallContext,
    queue: string,
    messages: readonly NewMessage[],
  ): Promise<readonly SendResult[]> {
    this.#calls.secret.get();
    return this.#onQueue(caller, queue, (location, context) => {
      const requestId =
        batchIdOf(context, location) ??
        this.#calls.ids.make(context, "send", queue, (crc) => contentOfMessages(messages, crc));
      const isDelayed = messages.some(wantsRetentionFromDue);
      const prepared = isDelayed ? messages.map(withRetentionFromDue) : messages;
      return this.#send({ context, queue, location, requestId }, prepared);
    });
  }

  async sendPacked(
    caller: CallContext,
    queue: string,
    bodies: PackedBodies,
  ): Promise<PackedSent | readonly SendResult[]> {
    const { bytes: secret } = this.#calls.secret.get();
    return this.#onQueue(caller, queue, async (location, context) => {
      const requestId =
        batchIdOf(context, location) ??
        this.#calls.ids.make(context, "send", queue, (crc) => contentOfBodies(bodies, crc));
      const sent = { context, queue, location, requestId };
      const { lengths, metadata } = bodies;
      const attributes = this.#calls.directory.localAttributes(location);
      const encode = attributes && packedEncoderFor(bodies, attributes);
      if (attributes === undefined || encode === undefined)
        return this.#send(sent, unpackBodies(bodies));
      const command = {
        requestId,
        queueId: location.queueId,
        bodies: bodies.bytes,
        lengths,
        metadata,
        sentAtMs: this.#calls.host.wallMs(),
        sender: context.principal,
      };
      const writer = this.#writers.take(64 + packedBytes(bodies) + lengths.length * 64);
      encode(writer, command, this.#deps.crc32);
      const conditional = { command: writer.view(), precondition: sendPrecondition(attributes) };
      const outcome = await this.#calls
        .conditionalCommand(context, { group: location.group, queue }, conditional)
        .finally(() => this.#writers.recycle(writer));
      if (outcome.kind === "precondition-failed") return this.#send(sent, unpackBodies(bodies));
      if (outcome.kind !== "sent")
        throw new KQueueyError(
          "INTERNAL",
          `unexpected outcome "${outcome.kind}" of a send command: please report this bug`,
        );
      const { firstSequence, count, queueId } = outcome;
      if (count !== lengths.length) throw partiallyStoredError(queue);
      const run = { first: firstSequence, count };
      return { firstSequence, count, messageIds: () => messageIdRange(secret, queueId, run) };
    });
  }

  #onQueue<T>(
    caller: CallContext,
    queue: string,
    call: (location: SendCall["location"], context: CallContext) => Promise<T>,
  ): Promise<T> {
    if (!isBatchKey(caller.requestId)) return this.#calls.onCurrentQueue(caller, queue, call);
    return withBatchKey(caller, this.#calls.host.wallMs(), () =>
      this.#calls.onCurrentQueue(caller, queue, call),
    );
  }

  async #send(sent: SendCall, messages: readonly NewMessage[]): Promise<readonly SendResult[]> {
    const validation = await this.#validate(sent, messages);
    const isKeyed =
      validation.attributes.fifo === undefined &&
      messages.some(({ deduplicationId }) => deduplicationId !== undefined);
    return isKeyed
      ? this.#storeKeyed(sent, messages, validation)
      : this.#store(sent, messages, validation);
  }

  /**
   * Stores a batch that has deduplication keys in a standard queue, where a key deduplicates for 24 hours. Each keyed
   * message becomes its own command, whose request id is derived from the key alone. The other messages share one
   * command.
   */
  async #storeKeyed(
    sent: SendCall,
    messages: readonly NewMessage[],
    { attributes }: Validation,
  ): Promise<readonly SendResult[]> {
    const { queueId } = sent.location;
    const first = messages.find(({ deduplicationId }) => deduplicationId !== undefined);
    const isFirstAttempt = this.#duplicates.isFirstAttempt(sent, first?.deduplicationId ?? "");
    // The messages may go to other partitions than the marker, so no log orders them after it.
    if (sent.location.partitions !== undefined) await isFirstAttempt;
    const store = (call: StoreCall, some: readonly NewMessage[]): Promise<readonly SendResult[]> =>
      this.#store(call, some, validateBatch(some, attributes)).catch(failEachIfFull(some));
    const others = messages.filter(({ deduplicationId }) => deduplicationId === undefined);
    const ofOthers = others.length > 0 ? store(sent, others) : Promise.resolve([]);
    const order = sent.location.partitions && new BatchOrder(ofOthers);
    const knownKeys: KnownKey[] = [];
    const ofEach = messages.flatMap((message, position) => {
      const { deduplicationId: key } = message;
      if (key === undefined) return [];
      const requestId = deduplicationRequestId(queueId, key);
      const call = { isFirstAttempt, ...sent, requestId };
      const onKnownKey = (original: StoredMessage): void => {
        knownKeys.push({ position, original, repeat: () => store(call, [message]) });
      };
      const start = (): Promise<readonly SendResult[]> => store({ onKnownKey, ...call }, [message]);
      return [order === undefined ? start() : order.run(message, start)];
    });
    if (sent.location.partitions !== undefined)
      await rejectIfPartial(others.length > 0 ? [ofOthers, ...ofEach] : ofEach);
    const [plain, ...keyed] = await Promise.all([ofOthers, ...ofEach]);
    const results = { plain: plain.values(), keyed: keyed.flat().values() };
    const merged = messages.map(({ deduplicationId }): SendResult => {
      const { value } = (deduplicationId === undefined ? results.plain : results.keyed).next();
      return (
        value ?? {
          ok: false,
          error: new KQueueyError(
            "INTERNAL",
            "a message has no send result: please report this bug",
          ),
        }
      );
    });
    if (knownKeys.length > 0) await this.#reuseKeys(sent, knownKeys, merged).catch(throwAsPartial);
    const [head] = merged;
    if (head?.ok === false && merged.every(isQueueFull)) throw head.error;
    return markRepeats(merged, (at) => messages[at]?.deduplicationId ?? at);
  }

  /** Stores the messages whose keys belonged to cancelled messages, and replaces their results. */
  async #reuseKeys(
    sent: SendCall,
    knownKeys: readonly KnownKey[],
    results: SendResult[],
  ): Promise<void> {
    const originals = knownKeys.map(({ original }) => original);
    const idOf = (message: StoredMessage): string => `${message.queueId} ${message.sequence}`;
    const released = new Set(
      (await this.#duplicates.releaseCancelledKeys(sent, originals)).map(idOf),
    );
    const repeats = knownKeys
      .filter(({ original }) => released.has(idOf(original)))
      .map(async ({ position, repeat }) => {
        results[position] = must((await repeat())[0], "a result for each message");
      });
    await Promise.all(repeats);
  }

  async #store(
    sent: StoreCall,
    messages: readonly NewMessage[],
    initial: Validation,
  ): Promise<readonly SendResult[]> {
    let validation = initial;
    const mayRepeat = initial.attributes.fifo !== undefined || sent.isFirstAttempt !== undefined;
    const storedBelow = mayRepeat ? this.#duplicates.storedBelow(sent.location) : 0;
    for (let attempts = 0; attempts < VALIDATIONS_MAX; attempts++) {
      const { attributes, batchError, messageErrors } = validation;
      const accepted = acceptedOf(sent, messages, messageErrors);
      const isRejected = batchError !== undefined || accepted.length === 0;
      // For a retry, the engine reports what the earlier attempt stored, regardless of the current attributes.
      if (
        isRejected &&
        !(await this.#calls.isRetry(
          sent.context,
          sent.location,
          sent.requestId,
          messages.some(hasSlot),
        ))
      ) {
        if (batchError !== undefined) throw batchError;
        return failWholeBatch(messages.map((_, at) => messageErrors?.get(at))).map(
          ({ ok, error }) => ({ ok, error }),
        );
      }
      const encoded = isRejected ? withoutInvalidOptions(messages, validation) : accepted;
      const command = this.#encode(sent, encoded, attributes);
      const to = { group: sent.location.group, queue: sent.queue };
      const precondition = sendPrecondition(attributes);
      const outcome = await this.#calls.conditionalCommand(sent.context, to, {
        command,
        precondition,
      });
      if (outcome.kind === "sent" || outcome.kind === "sentEach") {
        if (mayRepeat && outcome.kind === "sent") this.#duplicates.observe(outcome);
        const isRetry = outcome.kind === "sent" && outcome.replayed && !(await sent.isFirstAttempt);
        const stored =
          outcome.kind === "sent"
            ? storedBy(outcome, { storedBelow, isRetry })
            : storedEach(outcome.messages);
        if (stored.count === 1 && (outcome.kind === "sentEach" || outcome.replayed))
          sent.onKnownKey?.(stored.at(0));
        // An earlier attempt, validated against different attributes, may have stored more or fewer messages.
        if (stored.count === messages.length) {
          return this.#results(messages, { ...validation, messageErrors: undefined }, stored);
        }
        if (stored.count !== accepted.length) throw partiallyStoredError(sent.queue);
        return this.#results(messages, validation, stored);
      }
      if (outcome.kind !== "precondition-failed")
        throw new KQueueyError(
          "INTERNAL",
          `unexpected outcome "${outcome.kind}" of a send command: please report this bug`,
        );
      validation = validateBatch(messages, outcome.attributes);
    }
    throw new KQueueyError("UNAVAILABLE", `queue ${sent.queue} is being changed: try again`);
  }

  /**
   * Validates the messages against the queue's attributes in the local replica. It uses the leader's attributes instead
   * in three cases: the replica lacks the queue, local validation fails, or a message has a long delay. A long delay
   * must be checked against the retention period, which the command's precondition does not cover.
   */
  async #validate(
    { context, queue, location }: SendCall,
    messages: readonly NewMessage[],
  ): Promise<Validation> {
    const local = this.#calls.directory.localAttributes(location);
    if (local !== undefined && !messages.some(hasLongDelay)) {
      const validation = validateBatch(messages, local);
      if ((validation.batchError ?? validation.messageErrors) === undefined) return validation;
    }
    return validateBatch(
      messages,
      await this.#calls.directory.attributesAtLeader(queue, location, context.signal),
    );
  }

  #encode(
    { context, location, requestId }: SendCall,
    messages: readonly NewMessage[],
    attributes: QueueAttributes,
  ): Uint8Array {
    const { queueId } = location;
    const isFifo = attributes.fifo !== undefined;
    const header = {
      requestId,
      queueId,
      isFifo,
      sentAtMs: this.#calls.host.wallMs(),
      sender: context.principal,
      owner: resultOwnerOf(context),
    };
    const needsKeys = attributes.fifo?.contentBasedDeduplication === false;
    return sendCommandOf(
      needsKeys ? withUniqueKeys(messages, requestId) : messages,
      header,
      this.#deps.crc32,
    );
  }

  /** Returns one result per message, in order. */
  #results(
    messages: readonly NewMessage[],
    { attributes, messageErrors }: Validation,
    stored: Stored,
  ): readonly SendResult[] {
    const { bytes: secret } = this.#calls.secret.get();
    let ordinal = 0;
    const results = messages.map((message, at): SendResult => {
      const error = messageErrors?.get(at);
      if (error !== undefined) return { ok: false, error };
      const { queueId, sequence: number, isDuplicate, hasReplaced, original } = stored.at(ordinal);
      ordinal += 1;
      const id = messageId(secret, original?.queueId ?? queueId, original?.sequence ?? number);
      let sent: SendResult & { ok: true } = { ok: true, messageId: id, sequence: number };
      const warning = delayWarning(message, attributes);
      if (hasReplaced && !isDuplicate) sent = { replaced: true, ...sent };
      if (isDuplicate) sent = { duplicate: true, ...sent };
      else if (warning !== undefined) sent = { warning, ...sent };
      return attributes.fifo === undefined
        ? sent
        : { sequenceNumber: sequenceNumberOf(number), ...sent };
    });
    return stored.mayRepeat && attributes.fifo !== undefined ? markRepeats(results) : results;
  }
}

function batchIdOf(
  { requestId = "" }: CallContext,
  { queueId }: SendCall["location"],
): SendCall["requestId"] | undefined {
  return isBatchKey(requestId) ? batchRequestId(queueId, requestId) : undefined;
}

/** Returns the messages to store. A batch key stands for all messages of its command or for none. */
function acceptedOf(
  { context }: SendCall,
  messages: readonly NewMessage[],
  errors: Validation["messageErrors"],
): readonly NewMessage[] {
  if (errors === undefined) return messages;
  return isBatchKey(context.requestId) ? [] : messages.filter((_, at) => !errors.has(at));
}

/** Waits for the commands of one call, and rejects if some partitions have rejected theirs but others have not. */
async function rejectIfPartial(commands: readonly Promise<unknown>[]): Promise<void> {
  const rejections = (await Promise.allSettled(commands)).flatMap((result) =>
    result.status === "rejected" && isNothingStored(result.reason) ? [result.reason] : [],
  );
  if (rejections.length > 0 && rejections.length < commands.length) throwAsPartial(rejections[0]);
}

/**
 * Returns a `catch` handler for one of the commands of a batch. Its other commands may have fitted into the queue, so a
 * full queue fails only the messages of this one.
 */
function failEachIfFull(
  messages: readonly NewMessage[],
): (error: unknown) => readonly SendResult[] {
  return (error) => {
    if (!KQueueyError.is(error) || error.code !== "QUEUE_FULL") throw error;
    return messages.map(() => ({ ok: false, error }));
  };
}

function isQueueFull(result: SendResult): boolean {
  return !result.ok && result.error.code === "QUEUE_FULL";
}

/** A replayed FIFO send is a retry. A replayed key belongs to another call, unless this call ran before. */
function storedBy(
  outcome: SentOutcome & { readonly wasResent?: true },
  { storedBelow, isRetry }: { readonly storedBelow: number; readonly isRetry: boolean },
): Stored {
  const { queueId, count, sequences, firstSequence, replayed, wasResent } = outcome;
  let newFrom = outcome.newFrom ?? storedBelow;
  if (isRetry) newFrom = 0;
  else if (replayed) newFrom = wasResent === true ? storedBelow : Number.POSITIVE_INFINITY;
  const at = (ordinal: number): SentMessage => {
    const number = sequence(sequences?.[ordinal] ?? firstSequence + ordinal);
    const sent = { queueId, sequence: number, isDuplicate: number < newFrom };
    if (isReplacement(outcome.replacements, ordinal)) return { hasReplaced: true, ...sent };
    const original = outcome.originals?.find(({ position }) => position === ordinal);
    return original === undefined ? sent : { original, ...sent };
  };
  return { count, mayRepeat: sequences !== undefined, at };
}

function storedEach(messages: readonly SentMessage[]): Stored {
  const at = (ordinal: number): SentMessage => must(messages[ordinal], "a result for each message");
  return { count: messages.length, mayRepeat: true, at };
}

/**
 * Creates the error for a retry whose earlier attempt stored only part of the batch. The engine knows how many messages
 * were stored but not which, so no message can be reported as stored.
 */
function partiallyStoredError(queue: string): KQueueyError {
  return new KQueueyError(
    "OUTCOME_UNKNOWN",
    `an earlier attempt stored only some of the messages, and queue ${queue} has changed since: send them in a new call`,
  );
}
