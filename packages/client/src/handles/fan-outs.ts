/**
 * Implements `fanOut`, which sends a parent and then its children, or repairs a waiting parent.
 *
 * A parent has no deadline, so a child that the cluster refuses would leave it waiting forever. Every message is
 * therefore validated before the parent is sent. The children are serialised a second time when they are sent, so that
 * only the batches in flight are in memory.
 */
import {
  CLIENT_CAPS,
  describeInvalidAttributes,
  errorWithReason,
  hasReason,
  isFifoQueueName,
  isRecord,
  JOB_LIMITS,
  KQueueyError,
  NO_MESSAGE_ID,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import type { Admin } from "../admin/admin.ts";
import type { CallOptions } from "../api/call-options.ts";
import type { FanOutResult } from "../api/fan-out-types.ts";
import type { NewMessage, ParentRef } from "../api/new-message.ts";
import type { QueueHandle } from "../api/queue-handle-types.ts";
import type { Timers } from "../api/transport.ts";
import type { SendBatchOptions, SendBatchResult } from "../api/types.ts";
import { allSettledOrThrow } from "../async/all-settled.ts";
import { toOutgoingMessage } from "../producer/outgoing-message.ts";
import {
  CALL_RULES,
  checkedLater,
  checkOptions,
  checkQueueName,
  invalidValue,
} from "../validation/arguments.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";
import { BaseQueue } from "./base-queue.ts";

/** The number of queues that one call describes, or sends to, at a time. */
const QUEUES_AT_ONCE = 8;
/** How long a queue that has been described is assumed to exist, and to keep its maximum message size. */
const DESCRIPTION_AGE_MS_MAX = 5_000;

/** The number of unrepaired places that an error message names. */
const INDEXES_SHOWN_MAX = 10;

/** The collaborators of `FanOuts`. */
export interface FanOutsDeps {
  readonly admin: Admin;
  readonly timers: Timers;
  queue(name: string): Pick<QueueHandle, "send" | "sendBatch">;
}

/** A message with the property `queue`. */
type Addressed = Exclude<NewMessage, string | Uint8Array> & { readonly queue: unknown };

/** The children that go to one queue. */
interface QueueShare {
  readonly queue: string;
  readonly children: { readonly index: number; readonly child: Addressed }[];
  largest: { readonly index: number; readonly bytes: number };
}

/** Runs the `fanOut` calls of one client. */
export class FanOuts {
  readonly #deps: FanOutsDeps;
  readonly #described = new Map<string, { readonly atMs: number; readonly bytesMax: number }>();

  constructor(deps: FanOutsDeps) {
    this.#deps = deps;
  }

  async run(fanOut: unknown, given: CallOptions): Promise<FanOutResult> {
    const options = checkOptions("fanOut", given, CALL_RULES);
    const { parent, children } = checkFanOut(fanOut);
    const id = repairedIdOf(parent);
    return id === undefined
      ? this.#send(parent, children, options)
      : this.#repair({ queue: queueNameOf(parent), id }, children, options);
  }

  async #send(
    parent: Addressed,
    children: readonly unknown[],
    options: CallOptions,
  ): Promise<FanOutResult> {
    const queue = queueNameOf(parent);
    const message = await serialise(parent, { children: children.length });
    this.#validate(queue, message);
    const shares = await this.#validateChildren(children, queue);
    await forEachShare(shares, (share) => this.#checkQueue(share, options));
    // The cluster refuses a repeated parent that differs from the original.
    const sending = this.#deps.queue(queue).send(message, options);
    const sent = await (parent.parent ? sending.catch(ignoreEndedParent) : sending);
    if (sent === undefined) return { messageId: NO_MESSAGE_ID };
    const { messageId, duplicate } = sent;
    const result = duplicate === true ? { messageId, duplicate } : { messageId };
    const batches = await this.#sendChildren(shares, { queue, id: messageId }, options)
      .catch(ignoreEndedParent)
      .catch((thrown: unknown) => {
        throw incompleteError(KQueueyError.from(thrown), messageId);
      });
    const unrepaired = ascending((batches ?? []).flatMap((batch) => batch.unrepaired ?? []));
    return unrepaired.length === 0 ? result : { ...result, unrepaired };
  }

  async #repair(
    parent: Pick<ParentRef, "queue" | "id">,
    children: readonly unknown[],
    options: CallOptions,
  ): Promise<FanOutResult> {
    if (children.length === 0)
      throw invalidValue("children", children, "all children with which the parent was sent");
    const shares = await this.#validateChildren(children, parent.queue);
    await forEachShare(shares, (share) => this.#checkQueue(share, options));
    const ref = { ...parent, repair: true, children: children.length };
    const batches = await this.#sendChildren(shares, ref, { ...options, failures: "return" });
    checkRepair(parent.id, batches);
    return { messageId: parent.id, duplicate: true };
  }

  /** Returns the result of each queue's batch, whose failures have the indexes of the children. */
  async #sendChildren(
    shares: readonly QueueShare[],
    parent: Omit<ParentRef, "index">,
    options: SendBatchOptions,
  ): Promise<SendBatchResult[]> {
    const batches: SendBatchResult[] = [];
    await forEachShare(shares, async (share) => {
      const queue = this.#deps.queue(share.queue);
      const batch = await queue.sendBatch(messagesOf(share, parent), options);
      const failures = batch.failures.map(({ index, error }) => ({
        index: share.children[index]?.index ?? index,
        error,
      }));
      batches.push({ ...batch, failures });
    });
    return batches;
  }

  /** Returns the size of a message. Throws if the client or the cluster would refuse it. */
  #validate(name: string, message: NewMessage): number {
    const traits = { name, isFifo: isFifoQueueName(name), timers: this.#deps.timers };
    const { attributes = [], bytes } = toOutgoingMessage(message, traits);
    const problem = describeInvalidAttributes(attributes, RELAXED_LIMITS);
    if (problem !== undefined) throw new KQueueyError("INVALID_MESSAGE", problem);
    return bytes;
  }

  async #validateChildren(
    children: readonly unknown[],
    parentQueue: string,
  ): Promise<QueueShare[]> {
    const shares = new Map<string, QueueShare>();
    const keys = new Set<string>();
    for (const [index, child] of children.entries()) {
      try {
        checkIsAddressed("a child", child, "parent");
        const queue = queueNameOf(child);
        const parent = { queue: parentQueue, id: "", index };
        const bytes = this.#validate(queue, await serialise(child, { parent }));
        if ((child.children ?? undefined) !== undefined) addNestedKey(keys, queue, child.key);
        const share = shares.get(queue) ?? { queue, children: [], largest: { index, bytes } };
        shares.set(queue, share);
        share.children.push({ index, child });
        if (bytes > share.largest.bytes) share.largest = { index, bytes };
      } catch (error) {
        throw childError(index, KQueueyError.from(error));
      }
    }
    return [...shares.values()];
  }

  /** Throws unless the queue exists and accepts its largest child. Only a recent acceptance is taken from the cache. */
  async #checkQueue({ queue, largest }: QueueShare, options: CallOptions): Promise<void> {
    const atMs = this.#deps.timers.nowMs();
    const known = this.#described.get(queue);
    const isRecent = known !== undefined && atMs - known.atMs < DESCRIPTION_AGE_MS_MAX;
    if (isRecent && largest.bytes <= known.bytesMax) return;
    const { attributes } = await this.#deps.admin.describeAttributes(queue, options);
    const bytesMax = attributes.maximumMessageBytes;
    if (CLIENT_CAPS.handles(this.#described.size)) this.#described.clear();
    this.#described.set(queue, { atMs, bytesMax });
    if (largest.bytes <= bytesMax) return;
    const text = `the message has ${largest.bytes} bytes including its attributes; the limit of ${queue} is ${bytesMax}`;
    throw childError(largest.index, new KQueueyError("MESSAGE_TOO_LARGE", text));
  }
}

function checkFanOut(fanOut: unknown): {
  readonly parent: Addressed;
  readonly children: readonly unknown[];
} {
  if (!isRecord(fanOut))
    throw invalidValue("the argument of fanOut", fanOut, "an object with parent and children");
  rejectUnknownOptions("fanOut", fanOut, { parent: checkedLater, children: checkedLater });
  const { parent, children } = fanOut;
  checkIsAddressed("the parent", parent, "children");
  if (!Array.isArray(children)) throw invalidValue("children", children, "an array of messages");
  const { max } = JOB_LIMITS.children;
  if (children.length > max)
    throw invalidValue("the number of children", children.length, `at most ${max}`);
  // The copy keeps the number of children fixed during the call.
  return { parent, children: [...children] };
}

/** Returns the id of the parent if the call is a repair. Throws if the parent has neither a key nor only an id. */
function repairedIdOf(parent: Addressed): string | undefined {
  // A received message that is sent on as a parent also has an id, but only a repair has no content.
  const mayBeRepair = "id" in parent && parent.body === undefined && parent.data === undefined;
  if (typeof parent.key === "string" && !mayBeRepair) return undefined;
  if (!("id" in parent) || typeof parent.id !== "string")
    throw invalidValue(
      "the parent's key",
      parent.key,
      "a string, so that the call can be repeated",
    );
  rejectUnknownOptions("the parent of a repair", parent, { queue: checkedLater, id: checkedLater });
  return parent.id;
}

/** `reserved` is the option that `fanOut` sets on this message. */
function checkIsAddressed(
  subject: string,
  message: unknown,
  reserved: "parent" | "children",
): asserts message is Addressed {
  if (!isRecord(message) || message["queue"] === undefined)
    throw invalidValue(subject, message, "a message with its queue, such as { queue, data }");
  if ((message[reserved] ?? undefined) === undefined) return;
  const text = `${subject} of fanOut cannot have the option ${reserved}, because fanOut sets it`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

function queueNameOf({ queue }: Addressed): string {
  if (!isRecord(queue)) return checkQueueName(queue);
  // A handle may come from another copy of this package, so its class does not identify a topic.
  if (!("publishBatch" in queue)) return checkQueueName(queue["name"]);
  throw new KQueueyError("INVALID_ARGUMENT", "fanOut sends to queues, and not to topics");
}

/** Adds the options, and applies the schema of the message's queue handle. */
function serialise(
  { queue, ...content }: Addressed,
  options: { readonly children: number } | { readonly parent: ParentRef },
): NewMessage | Promise<NewMessage> {
  const message = { ...content, ...options };
  return queue instanceof BaseQueue ? queue.serialise(message) : message;
}

/** Throws unless a nested parent has a key of its own, by which a later call can add its children. */
function addNestedKey(keys: Set<string>, queue: string, key: unknown): void {
  if (typeof key !== "string")
    throw invalidValue(
      "the key of a nested parent",
      key,
      "a string, so that a second fanOut with that key can send its children",
    );
  const entry = `${queue} ${key}`;
  if (keys.has(entry))
    throw invalidValue("the key", key, "different from that of every other child");
  keys.add(entry);
}

async function* messagesOf(
  { children }: QueueShare,
  parent: Omit<ParentRef, "index">,
): AsyncGenerator<NewMessage> {
  for (const { index, child } of children) yield serialise(child, { parent: { index, ...parent } });
}

/** Runs a few calls at a time. After a failure, it starts no more, and waits for the running ones. */
async function forEachShare(
  shares: readonly QueueShare[],
  run: (share: QueueShare) => Promise<unknown>,
): Promise<void> {
  for (let start = 0; start < shares.length; start += QUEUES_AT_ONCE)
    await allSettledOrThrow(shares.slice(start, start + QUEUES_AT_ONCE).map(run));
}

/** A parent that no longer waits needs no children. */
function ignoreEndedParent(thrown: unknown): undefined {
  if (KQueueyError.is(thrown) && thrown.code === "PARENT_NOT_WAITING") return undefined;
  throw thrown;
}

/** Throws unless the parent was waiting, and all of its unfinished places now have a message. */
function checkRepair(messageId: string, batches: readonly SendBatchResult[]): void {
  // The first children of a repair may release the parent before the last ones arrive.
  const wasWaiting = batches.some(({ sent }) => sent > 0);
  const failures = batches
    .flatMap((batch) => batch.failures)
    .filter(({ error }) => !(wasWaiting && error.code === "PARENT_NOT_WAITING"));
  const refusal = failures.find(({ error }) => !hasReason(error, "place-unrepaired"))?.error;
  if (refusal !== undefined) {
    const { code, message, details } = refusal;
    const text = `the repair of the parent ${messageId} has failed: ${message}`;
    throw new KQueueyError(code, text, { details: { ...details, messageId }, cause: refusal });
  }
  const added = batches.flatMap((batch) => batch.unrepaired ?? []);
  const indexes = ascending([...failures.map(({ index }) => index), ...added]);
  if (indexes.length === 0) return;
  const reason =
    failures[0]?.error.message ??
    "a repair cannot fill the places that handlers have added: call redriveChildren, or if they have no dead letters, release the parent with acceptIncomplete or cancel the flow and start it again";
  const more = indexes.length > INDEXES_SHOWN_MAX ? ", ..." : "";
  const shown = indexes.slice(0, INDEXES_SHOWN_MAX).join(", ") + more;
  const text = `the parent ${messageId} still has failed places (${shown}): ${reason}`;
  throw errorWithReason("place-unrepaired", text, { messageId, unrepaired: indexes.length });
}

function ascending(indexes: number[]): number[] {
  return indexes.sort((a, b) => a - b);
}

function childError(index: number, cause: KQueueyError): KQueueyError {
  const text = `child ${index}: ${cause.message}; nothing was sent`;
  return new KQueueyError(cause.code, text, { details: { ...cause.details, index }, cause });
}

function incompleteError(cause: KQueueyError, messageId: string): KQueueyError {
  // An unchanged call would be refused again, for example if the key of a nested parent is in use.
  const advice =
    cause.code === "INVALID_ARGUMENT"
      ? "one of its children was refused, so correct that child and repeat the call,"
      : "some of its children may not be, so repeat the call";
  const text = `the parent ${messageId} is stored, but ${advice} or cancel the parent: ${cause.message}`;
  return new KQueueyError(cause.code, text, { details: { messageId }, cause });
}
