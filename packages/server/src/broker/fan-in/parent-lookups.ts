/**
 * Validates the fan-in options of one call's messages, and resolves the parent that each child names to its address.
 * Each parent is looked up once, at the leader of its Raft group. The parent may end before the child is stored, which
 * is harmless because no other message ever gets its address.
 */
import { toHex } from "@kqueuey/base";
import { describeInvalidFanIn, isFifoQueueName, KQueueyError, usesFanIn } from "@kqueuey/contract";
import { messageIdBytes } from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import { ignoreNotFound, levelTooLow } from "../calls/engine-call.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { JobOptions } from "../job-types.ts";
import { withChildKey, withKeySuffix } from "../messages/child-keys.ts";
import type { NewMessage } from "../new-message.ts";
import { readResultView } from "../results/results.ts";
import { type WaitingParent, waitingParentOf } from "./waiting-parent.ts";

type ParentRef = NonNullable<JobOptions["parent"]>;

/** The lookups that the messages of one call share. */
export class ParentLookups {
  readonly #calls: QueueCalls;
  readonly #context: CallContext;
  /** By the parent's queue and id. An error is the reason why the parent accepts no children. */
  readonly #parents = new Map<string, Promise<WaitingParent | KQueueyError>>();
  /** The waiting parents among them. */
  readonly #found = new Map<string, WaitingParent>();
  #mayRepeat = false;
  #callSuffix: string | undefined;

  constructor(calls: QueueCalls, context: CallContext) {
    this.#calls = calls;
    this.#context = context;
  }

  /** Whether a prepared message is a repair, or names a parent of which some place is no longer pending. */
  get mayRepeat(): boolean {
    return this.#mayRepeat;
  }

  /** A suffix for keys that only the attempts of this call share. */
  get callSuffix(): string {
    this.#callSuffix ??= `call ${this.#context.requestId ?? toHex(this.#calls.host.randomBytes(16))}`;
    return this.#callSuffix;
  }

  /** Returns the parent that a prepared message names, if it was waiting. */
  waitingParent(ref: ParentRef): WaitingParent | undefined {
    return this.#found.get(nameOf(ref));
  }

  /**
   * Returns the message with a child's key and place, or with the reason why it is refused. It throws only the errors
   * that concern the whole call, such as an unavailable Raft group.
   */
  async prepare(queue: string, given: NewMessage, isFollowUp: boolean): Promise<NewMessage> {
    if (!usesFanIn(given.job)) return given;
    const problem = describeInvalidFanIn(given, { isFifo: isFifoQueueName(queue), isFollowUp });
    if (problem !== undefined) return { refusal: invalid(problem), ...given };
    if (given.job?.parent === undefined) return given;
    const message = withChildKey(given);
    const ref = given.job.parent;
    const { index = 0, repair = false } = ref;
    const parent = await this.#find(ref);
    // A refused message whose key is known would be reported as a duplicate, which suits only a plain repeat.
    if (parent instanceof KQueueyError)
      return { refusal: parent, ...(repair ? withKeySuffix(message, this.callSuffix) : message) };
    const refusal = whyRefused(parent, ref);
    if (refusal !== undefined) return { refusal, ...withKeySuffix(message, this.callSuffix) };
    this.#mayRepeat ||= repair || parent.counts.done + parent.counts.failed > 0;
    return { place: { index, ...parent.address }, ...message };
  }

  #find(ref: ParentRef): Promise<WaitingParent | KQueueyError> {
    const name = nameOf(ref);
    const parent = this.#parents.get(name) ?? this.#lookUp(ref);
    this.#parents.set(name, parent);
    return parent;
  }

  async #lookUp(ref: ParentRef): Promise<WaitingParent | KQueueyError> {
    const { queue, id } = ref;
    const calls = this.#calls;
    const context = this.#context;
    const bytes = messageIdBytes(id);
    if (bytes === undefined)
      return invalid("the id of a parent must be the message id that its send has returned");
    const found = calls.onQueue(context, queue, async (location) => {
      const call = { context, queue, location };
      const view = await readResultView(calls, call, bytes);
      const parent = waitingParentOf(view);
      if (parent !== undefined) {
        this.#found.set(nameOf(ref), parent);
        return parent;
      }
      const { status, children } = view;
      if (children !== undefined) return notWaiting(`message ${id} has been released or has ended`);
      if (status === "waiting" || status === "running")
        return invalid(`message ${id} is not a parent: send it with a number of children`);
      // A producer stops after this error, so it must not result from an outdated location.
      await calls.confirmLocation(context, queue, location);
      return notWaiting(`message ${id} has ended, or was never in queue ${queue}`);
    });
    // A caller would attribute QUEUE_NOT_FOUND to the queue of the child.
    return (await found.catch(ignoreNotFound)) ?? notWaiting(`queue ${queue} does not exist`);
  }
}

function nameOf({ queue, id }: ParentRef): string {
  return `${queue} ${id}`;
}

/** Returns why a waiting parent does not accept a child, or undefined if it does. */
function whyRefused(
  { isClosed, sentTotal, places }: WaitingParent,
  { id, index = 0, repair, children = sentTotal }: ParentRef,
): KQueueyError | undefined {
  // `fanOut` would take PARENT_NOT_WAITING as success, although this parent will never run.
  if (isClosed) {
    const text = `the parent ${id} is being cancelled with its descendants: finish that cancellation, and then send the parent again`;
    return new KQueueyError("UNSAFE", text);
  }
  if (repair === true && places === undefined) return levelTooLow("the repair of a child");
  if (children !== sentTotal)
    return invalid(`the parent was sent with ${sentTotal} children instead of ${children}`);
  if (index < sentTotal) return undefined;
  return invalid(
    `the child has the index ${index}, but its parent has ${sentTotal} children, whose indexes start at 0`,
  );
}

function invalid(text: string): KQueueyError {
  return new KQueueyError("INVALID_ARGUMENT", text);
}

function notWaiting(reason: string): KQueueyError {
  return new KQueueyError("PARENT_NOT_WAITING", `the parent is not waiting: ${reason}`);
}
