/**
 * Validates the fan-in options of one call's messages, and resolves the parent that each child names to its address.
 * Each parent is looked up once, at the leader of its Raft group. The parent may end before the child is stored, which
 * is harmless because no other message ever gets its address.
 */
import { describeInvalidFanIn, isFifoQueueName, KQueueyError, usesFanIn } from "@kqueuey/contract";
import { messageIdBytes, type ParentAddress } from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import { ignoreNotFound } from "../calls/engine-call.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { withChildKey } from "../messages/child-keys.ts";
import type { NewMessage } from "../new-message.ts";
import { readResultView } from "../results/results.ts";

/** A parent that accepts children. */
interface WaitingParent {
  readonly address: ParentAddress;
  readonly total: number;
}

/** The lookups that the messages of one call share. */
export class ParentLookups {
  readonly #calls: QueueCalls;
  readonly #context: CallContext;
  /** By the parent's queue and id. An error is the reason why the parent accepts no children. */
  readonly #parents = new Map<string, Promise<WaitingParent | KQueueyError>>();

  constructor(calls: QueueCalls, context: CallContext) {
    this.#calls = calls;
    this.#context = context;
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
    const { queue: parentQueue, id, index = 0 } = given.job.parent;
    const parent = await this.#find(parentQueue, id);
    if (parent instanceof KQueueyError) return { refusal: parent, ...message };
    if (index < parent.total) return { place: { index, ...parent.address }, ...message };
    const text = `the child has the index ${index}, but its parent has ${parent.total} children, whose indexes start at 0`;
    return { refusal: invalid(text), ...message };
  }

  #find(queue: string, id: string): Promise<WaitingParent | KQueueyError> {
    const name = `${queue} ${id}`;
    const parent = this.#parents.get(name) ?? this.#lookUp(queue, id);
    this.#parents.set(name, parent);
    return parent;
  }

  async #lookUp(queue: string, id: string): Promise<WaitingParent | KQueueyError> {
    const calls = this.#calls;
    const context = this.#context;
    const bytes = messageIdBytes(id);
    if (bytes === undefined)
      return invalid("the id of a parent must be the message id that its send has returned");
    const found = calls.onQueue(context, queue, async (location) => {
      const call = { context, queue, location };
      const { status, children, waitingAt } = await readResultView(calls, call, bytes);
      if (waitingAt !== undefined && children !== undefined)
        return { address: waitingAt, total: children.total };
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

function invalid(text: string): KQueueyError {
  return new KQueueyError("INVALID_ARGUMENT", text);
}

function notWaiting(reason: string): KQueueyError {
  return new KQueueyError("PARENT_NOT_WAITING", `the parent is not waiting: ${reason}`);
}
