/**
 * Reserves room above the engine's limits for the commands that end or renew leases. If a flood of sends could get them
 * throttled, leases would expire and their jobs would be repeated. The reports of children have the same room, so that
 * such a flood does not keep parents waiting.
 */
import { COMMAND, isCompletion } from "@kqueuey/queue";
import type { EngineRequest } from "./engine-request.ts";

const URGENT_COMMANDS: ReadonlySet<number | undefined> = new Set([
  COMMAND.tombstone,
  COMMAND.tombstoneRanges,
  COMMAND.tombstoneEarlier,
  COMMAND.extend,
  COMMAND.extendJobs,
  COMMAND.release,
  COMMAND.releaseJobs,
  COMMAND.fail,
  COMMAND.undelivered,
  COMMAND.reportChildren,
]);

/** Returns the factor by which a request may exceed the limits on the calls and bytes in flight. */
export function headroomOf(request: EngineRequest): number {
  if (request.kind !== "command") return 1;
  // Completions can be large and can wait for their targets, so they leave half of the room to the other commands.
  if (isCompletion(request.command)) return 1 + 1 / 16;
  return URGENT_COMMANDS.has(request.command[0]) ? 1 + 1 / 8 : 1;
}
