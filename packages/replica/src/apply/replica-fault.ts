/** Describes a bug that keeps a replica from continuing. See docs/internals/groups/recovery.md. */
import type { GroupId, LogIndex } from "@kqueuey/base";

/** An exception while a log entry was applied, or a checkpoint that has valid checksums but cannot be loaded. */
export interface ReplicaFault {
  readonly group: GroupId;
  /** The entry that could not be applied, or undefined if the checkpoint could not be loaded. */
  readonly entry: LogIndex | undefined;
  /** The text of the exception or of the violated invariant. */
  readonly error: string;
  /** The stack trace, which is empty if there was no exception. */
  readonly stack: string;
}

/** Returns the fault for a caught value. */
export function faultOf(
  group: GroupId,
  entry: LogIndex | undefined,
  caught: unknown,
): ReplicaFault {
  const stack = caught instanceof Error ? (caught.stack ?? "") : "";
  return { group, entry, error: String(caught), stack };
}

/** Describes a fault to an operator. */
export function describeFault({ group, entry, error }: ReplicaFault): string {
  const step = entry === undefined ? "load its checkpoint" : `apply entry ${entry}`;
  return `group ${group} cannot ${step} (${error})`;
}
