/**
 * The layout of a page's interruption plane, which is allocated when a stopping worker first flags or returns one of
 * its messages. It has one byte per row. Unlike the marks, it also applies to a message that has no counted delivery.
 * See apply/leases/worker-leases.ts for the rules.
 *
 *     bits 0 to 3  the number of interruptions that have used no attempt, up to `INTERRUPTIONS_MAX`
 *     bit 4        the worker of the current lease is stopping
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { STATE } from "./page-layout.ts";

/** Extracts the number of interruptions. */
export const INTERRUPTIONS_MASK = 0xf;
/** The worker of the current lease is stopping. */
export const FLAG_STOPPING = 0x10;

/** The parts of a `Page` that hold interruptions. */
export interface InterruptedPage {
  readonly rowCount: number;
  readonly leasePositions: readonly number[] | undefined;
  readonly used: number;
  interruptions: Uint8Array | undefined;
  leaseRow(position: number): number;
  state(position: number): number;
}

/** Returns the byte of a message. */
export function interruptionsOf(page: InterruptedPage, position: number): number {
  return page.interruptions?.[page.leaseRow(position)] ?? 0;
}

/** Replaces the byte of a message, which must have a lease row unless the byte is 0. */
export function setInterruptions(page: InterruptedPage, position: number, byte: number): void {
  if (page.interruptions === undefined && byte === 0) return;
  page.interruptions ??= new Uint8Array(page.leasePositions?.length ?? page.rowCount);
  page.interruptions[page.leaseRow(position)] = byte;
}

/** Clears `FLAG_STOPPING`, because the lease has ended. */
export function clearStopping(page: InterruptedPage, position: number): void {
  if (page.interruptions !== undefined)
    setInterruptions(page, position, interruptionsOf(page, position) & INTERRUPTIONS_MASK);
}

/** Whether the byte of any live message is not 0. */
export function hasInterruptions(page: InterruptedPage): boolean {
  for (let position = 0; position < page.used && page.interruptions !== undefined; position++)
    if (interruptionsOf(page, position) !== 0 && page.state(position) !== STATE.dead) return true;
  return false;
}

/** Writes the byte of each live message to a checkpoint. */
export function encodeInterruptions(writer: ByteWriter, page: InterruptedPage): void {
  for (let position = 0; position < page.used; position++)
    if (page.state(position) !== STATE.dead) writer.u8(interruptionsOf(page, position));
}

/** Reads what `encodeInterruptions` has written. The rows of the page must have been decoded. */
export function decodeInterruptions(reader: ByteReader, page: InterruptedPage): void {
  for (let position = 0; position < page.used; position++)
    if (page.state(position) !== STATE.dead) setInterruptions(page, position, reader.u8());
}
