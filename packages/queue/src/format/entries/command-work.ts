/** Weighs the commands that take longer than their number of message operations suggests. */
import { COMMAND } from "../commands/command.ts";

/** These commands allocate or free the state of a queue, or shift a sorted list of all queues. */
const QUEUE_COMMANDS: ReadonlySet<number> = new Set<number>([
  COMMAND.reserveQueue,
  COMMAND.createQueue,
  COMMAND.syncQueue,
  COMMAND.confirmSync,
  COMMAND.markDeleting,
  COMMAND.deleteQueue,
  COMMAND.forgetQueue,
]);
const QUEUE_COMMAND_OPERATIONS = 32;

/** Returns how many operations a command counts for when the leader fills an entry. Replicas need not agree on it. */
export function workOf(command: Uint8Array, operations: number): number {
  return QUEUE_COMMANDS.has(command[0] ?? 0)
    ? Math.max(operations, QUEUE_COMMAND_OPERATIONS)
    : operations;
}
