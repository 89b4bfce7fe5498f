/** Weighs the commands that take longer than their number of message operations suggests. */
import { COMMAND } from "../commands/command.ts";

/**
 * These commands allocate or free the state of a queue, shift a sorted list of all queues, or rebuild a queue's lists
 * of paused and limited message groups.
 */
const QUEUE_COMMANDS: ReadonlySet<number> = new Set<number>([
  COMMAND.reserveQueue,
  COMMAND.createQueue,
  COMMAND.changeGroups,
  COMMAND.syncQueue,
  COMMAND.confirmSync,
  COMMAND.markDeleting,
  COMMAND.deleteQueue,
  COMMAND.forgetQueue,
]);
const QUEUE_COMMAND_OPERATIONS = 32;

/** Returns how many operations the command at `start` counts for. Replicas need not agree on it. */
export function workOf(command: Uint8Array, operations: number, start = 0): number {
  return QUEUE_COMMANDS.has(command[start] ?? 0)
    ? Math.max(operations, QUEUE_COMMAND_OPERATIONS)
    : operations;
}
