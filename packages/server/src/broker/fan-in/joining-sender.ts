/**
 * Sends the parents that a running job adds to its own, *outer* parent. The job's receipt leads to its place, a claim
 * at the outer parent finds or adds a place for the new parent, and the new parent is stored as that place's holder.
 *
 * The key of the new parent is private to the job's place. Every retry, redrive and repair of the job has that place,
 * and so repeats the send. Another job gets its own parent, because its children would otherwise count as duplicates.
 *
 * Joining needs no right on the outer parent's queue. A caller with the receipt of the job's latest delivery can
 * already keep the outer parent waiting, and the results reveal only the id of that parent.
 */
import { ByteWriter, must, toHex } from "@kqueuey/base";
import { isBatchKey, isTextId, JOB_LIMITS, KQueueyError } from "@kqueuey/contract";
import {
  type ClaimResult,
  encodeClaimPlace,
  firstLevelWith,
  type JobStanding,
  markHashOf,
  messageId,
  type ParentAddress,
  type Place,
  type Receipt,
} from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { CallAborter } from "../call-signal.ts";
import { servedLevel } from "../calls/call-engine.ts";
import { unexpectedResult } from "../calls/command-outcomes.ts";
import { callEngine, levelTooLow, throwAsPartial } from "../calls/engine-call.ts";
import { inspect } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { MessageChanges } from "../message-changes/message-changes.ts";
import { validateBatch } from "../messages/batch-validation.ts";
import { privateKey } from "../messages/child-keys.ts";
import { digestOf } from "../messages/digests.ts";
import type { NewMessage, SendResult } from "../new-message.ts";
import type { Sender } from "../send/sender.ts";
import { readWaitingParent } from "./waiting-parent.ts";

const FLOWS_LEVEL = firstLevelWith("hasFlows");
/**
 * The key of a refused parent, under which nothing is ever stored. With the key that its sender has chosen, it could be
 * reported as a duplicate of an independent parent.
 */
const REFUSED_KEY = privateKey("refused");
const JOINING = "joining the parent of a job";

/** A message as it goes to the queue, and the receipt with which it has claimed its place, if it has. */
interface Prepared {
  readonly message: NewMessage;
  readonly claimedWith?: Receipt;
}

/** Stores messages like `Sender`, and resolves the option `joins` of those that have it. */
export class JoiningSender {
  readonly #calls: QueueCalls;
  readonly #sender: Sender;

  constructor(calls: QueueCalls, sender: Sender) {
    this.#calls = calls;
    this.#sender = sender;
  }

  send(
    context: CallContext,
    queue: string,
    messages: readonly NewMessage[],
  ): Promise<readonly SendResult[]> {
    if (!messages.some(isJoining)) return this.#sender.send(context, queue, messages);
    // A cancellation aborts the job's handler, and the check that follows the send must not end with that.
    return this.#sendJoining({ ...context, signal: new CallAborter() }, queue, messages);
  }

  async #sendJoining(
    context: CallContext,
    queue: string,
    given: readonly NewMessage[],
  ): Promise<readonly SendResult[]> {
    const errors = await this.#validate(context, queue, given);
    const prepared = await Promise.all(
      given.map(async (message, at): Promise<Prepared> => {
        if (!isJoining(message)) return { message };
        const joined = errors[at] ?? (await this.#join(context, queue, message));
        if (!(joined instanceof KQueueyError)) return joined;
        return { message: { ...message, deduplicationId: REFUSED_KEY, refusal: joined } };
      }),
    );
    const messages = prepared.map(({ message }) => message);
    const results = await this.#sender.send(context, queue, messages);
    const checked = results.map(async (result, at): Promise<SendResult> => {
      const { message, claimedWith: receipt } = must(prepared[at], "a message for each result");
      if (!result.ok || receipt === undefined) return result;
      const outer = must(message.place, "the place that a parent has claimed");
      if (!(await this.#isFlowCancelled(context, outer, receipt))) return result;
      // An earlier parent may have children, which the cancellation of the flow can find only through that parent.
      if (result.duplicate !== true) await this.#cancel(context, queue, result.messageId);
      return { ok: false, error: flowCancelled() };
    });
    return Promise.all(checked).catch(throwAsPartial);
  }

  /** Returns why each message must not claim a place. A place whose parent is then refused would stay pending. */
  async #validate(
    context: CallContext,
    queue: string,
    messages: readonly NewMessage[],
  ): Promise<(KQueueyError | undefined)[]> {
    const { engine, directory } = this.#calls;
    const { signal } = context;
    // The level may have been raised through another node just now.
    if (servedLevel(engine) < FLOWS_LEVEL)
      await callEngine(engine, METADATA_GROUP, { kind: "catchUp", caller: signal });
    if (servedLevel(engine) < FLOWS_LEVEL) return messages.map(() => levelTooLow(JOINING));
    const attributes = await this.#calls.onQueue(context, queue, (location) =>
      directory.attributesAtLeader(queue, location, signal),
    );
    const { messageErrors } = validateBatch(messages, attributes);
    // A batch key stands for all messages or for none.
    const shared =
      messageErrors !== undefined && isBatchKey(context.requestId)
        ? new KQueueyError("CANCELLED", "another message of the batch was refused")
        : undefined;
    return messages.map((_, at) => messageErrors?.get(at) ?? shared);
  }

  async #join(
    context: CallContext,
    queue: string,
    message: NewMessage,
  ): Promise<Prepared | KQueueyError> {
    const { receipts, bytes: secret } = this.#calls.secret.get();
    const receipt = receipts.read(message.job?.joins ?? "");
    if (receipt === undefined) return foreignReceipt();
    const job = await this.#readJob(context, receipt);
    if (job.state !== "running") return notRunning(job.state);
    const outer = job.place;
    if (outer === undefined) return { message };
    const key = must(message.deduplicationId, "the key of a joining parent");
    const outerId = messageId(secret, outer.queueId, outer.sequence);
    const deduplicationId = keyWithin(`${outerId}:${outer.index}`, key);
    const claim = await this.#claim(context, outer, { queue, key });
    if (claim.kind === "closed") return flowCancelled();
    if (claim.kind === "full") return outerParentFull();
    if (claim.kind !== "not-waiting") {
      const place = { ...outer, index: claim.index };
      return { message: { ...message, deduplicationId, place }, claimedWith: receipt };
    }
    // The whole flow may have been cancelled and removed since the job was read.
    const { state } = await this.#readJob(context, receipt);
    return state === "running" ? { message: { ...message, deduplicationId } } : notRunning(state);
  }

  async #readJob(
    context: CallContext,
    { group, queueId, sequence, token }: Receipt,
  ): Promise<JobStanding> {
    const query = { kind: "jobStanding", queueId, sequence, token } as const;
    const response = await inspect(this.#calls, context, { group }, query);
    if (response.kind !== "jobStanding") throw unexpectedResult(response.kind);
    return response.standing;
  }

  async #claim(
    context: CallContext,
    { index, ...parent }: Place,
    { queue, key }: { readonly queue: string; readonly key: string },
  ): Promise<ClaimResult> {
    const writer = new ByteWriter();
    // The fingerprint is stored, so its input must never change.
    encodeClaimPlace(writer, { parent, fingerprint: digestOf(`${index}\0${queue}\0${key}`, 8) });
    const outcome = await this.#calls.propose(
      context,
      { group: parent.group, queue },
      writer.view(),
    );
    if (outcome.kind === "claimed") return outcome.result;
    if (outcome.kind !== "rejected") throw unexpectedResult(outcome.kind);
    const text =
      "the Raft group of the outer parent has yet to reach the cluster's feature level: try again";
    throw new KQueueyError("UNAVAILABLE", text);
  }

  /** If this returns false after the new parent has been stored, any later cancellation of the flow finds it. */
  async #isFlowCancelled(
    context: CallContext,
    outer: ParentAddress,
    receipt: Receipt,
  ): Promise<boolean> {
    const waiting = await readWaitingParent(this.#calls, context, outer);
    if (waiting !== undefined) return waiting.isClosed;
    const { state } = await this.#readJob(context, receipt);
    if (state !== "ended") return state === "cancelled";
    // A cancelled job leaves no trace after its lease, and another delivery may have finished it instead.
    return this.#calls.isRecorded(context, outer.group, markHashOf("cancelled", outer));
  }

  async #cancel({ principal, signal }: CallContext, queue: string, id: string): Promise<void> {
    const target = { messageId: id, includesRunning: true } as const;
    await new MessageChanges(this.#calls).cancelMessage({ principal, signal }, queue, target);
  }
}

function isJoining({ job }: NewMessage): boolean {
  return (job?.joins ?? "") !== "";
}

/** Returns a key that is private to the place `ID:INDEX`. It is shown as a valid key, which an import requires. */
function keyWithin(place: string, key: string): string {
  const shown = `${place}/${key}`;
  return privateKey(isTextId(shown) ? shown : `${place}#${toHex(digestOf(key, 16))}`);
}

function foreignReceipt(): KQueueyError {
  const text =
    "joins is not a receipt handle of this cluster: pass the handle exactly as received, or send an independent parent if the job belongs to another cluster";
  return new KQueueyError("RECEIPT_INVALID", text);
}

function notRunning(state: Exclude<JobStanding["state"], "running">): KQueueyError {
  const reason = {
    ended: "has ended: send the parent before the job is acknowledged",
    cancelled: "was cancelled: stop working on it",
    redelivered: "has been delivered again: extend its lease while it runs",
  }[state];
  return new KQueueyError("RECEIPT_STALE", `the job that sends this parent ${reason}`);
}

function flowCancelled(): KQueueyError {
  return notRunning("cancelled");
}

function outerParentFull(): KQueueyError {
  const text = `the parent of the job already has ${JOB_LIMITS.children.max} children, including the parents that have joined it: divide the work among several parents`;
  return new KQueueyError("INVALID_ARGUMENT", text);
}
