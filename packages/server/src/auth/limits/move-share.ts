/**
 * Shares a Raft group's move task slots between access keys. A key gets another slot only while more slots are free
 * than it already uses, so one key takes at most half of them, and a key without a task can always take a free one.
 */
import { KQueueyError } from "@kqueuey/contract";
import { MOVES_RUNNING_MAX } from "@kqueuey/queue";

/** A move task that is about to start. */
export interface MoveRequest {
  readonly queue: string;
  /** The queues of the same group that have a running task. */
  readonly running: readonly string[];
  /** Whether a queue's task counts as the key's own. Tasks do not record the key that started them. */
  readonly isOwn: (queue: string) => boolean;
}

/** Returns LIMIT_REACHED if the access key `id` has used up its share. */
export function checkMoveShare(id: string, request: MoveRequest): KQueueyError | undefined {
  const { queue, running, isOwn } = request;
  // A retry, or a second task for the same queue, takes no slot.
  if (running.includes(queue)) return undefined;
  const own = running.filter(isOwn).length;
  if (own === 0 || own < MOVES_RUNNING_MAX - running.length) return undefined;
  const text = `the queues of access key ${id} have ${own} running move tasks in the Raft group of queue ${queue}, which is its share of the group's limit of ${MOVES_RUNNING_MAX}: wait for one to finish, or cancel one`;
  return new KQueueyError("LIMIT_REACHED", text);
}
