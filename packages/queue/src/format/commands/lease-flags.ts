/**
 * The flags that workers add to commands from feature level 9. A flagged extension is a claim, and a flagged release
 * or failure reports a crash. The flags do not change the kind of a command, so a retry is recognised without them.
 *
 *     u16 count of leases (+ `WORKER_FLAGS`) · [with `WORKER_FLAGS`, u8 0 or 1 for each lease] · the leases
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { COMMAND_OPERATIONS_MAX } from "../limits.ts";
import { COMMAND, fieldsOffset, type LeaseFlag, WORKER_FLAGS } from "./command.ts";

const FLAGGABLE: ReadonlySet<number | undefined> = new Set([
  COMMAND.receive,
  COMMAND.extend,
  COMMAND.extendJobs,
  COMMAND.release,
  COMMAND.releaseJobs,
  COMMAND.fail,
]);
const NO_FLAGS = new Uint8Array(COMMAND_OPERATIONS_MAX);

/** Writes the number of leases and, if any of them is flagged, their flags. */
export function writeLeaseFlags(writer: ByteWriter, leases: readonly LeaseFlag[]): void {
  const hasFlags = leases.some(({ isFlagged }) => isFlagged);
  writer.u16(leases.length | (hasFlags ? WORKER_FLAGS : 0));
  if (hasFlags) for (const { isFlagged } of leases) writer.u8(Number(isFlagged === true));
}

/** Advances to the first lease, and returns one flag for each lease. Invalid fields fail the reader. */
export function readLeaseFlags(reader: ByteReader): Uint8Array {
  const word = reader.u16();
  const count = word & ~WORKER_FLAGS;
  if (count < 1 || count > COMMAND_OPERATIONS_MAX) reader.fail();
  if (word === count) return NO_FLAGS.subarray(0, count);
  const flags = reader.raw(count);
  if (flags.some((flag) => flag > 1)) reader.fail();
  return flags;
}

/** Whether a validated command has `WORKER_FLAGS`. */
export function hasWorkerFlags(command: Uint8Array): boolean {
  return (
    FLAGGABLE.has(command[0]) &&
    (((command[fieldsOffset(command) + 1] ?? 0) << 8) & WORKER_FLAGS) !== 0
  );
}
