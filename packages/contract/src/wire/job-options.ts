/** Hand-written codec for JobOptions. A field that has its protobuf default is absent in the decoded form. */
import type { WireReader } from "./reader.ts";
import type { WireWriter } from "./writer.ts";

/** The job control options of one message. The codec does not validate them. */
export interface HotJobOptions {
  readonly priority?: string | undefined;
  readonly ttlMs?: number | undefined;
  readonly slot?: string | undefined;
  readonly uniqueSlot?: string | undefined;
  /** Unlike the other numbers, 0 is a value of its own. */
  readonly maxDelayMs?: number | undefined;
  readonly keepResultMs?: number | undefined;
}

/** Writes the options as field `field`. */
export function encodeJobOptions(writer: WireWriter, field: number, job: HotJobOptions): void {
  const { slot = "", uniqueSlot = "", maxDelayMs } = job;
  const mark = writer.begin(field, slot.length + uniqueSlot.length + 16);
  writer.textFieldUnlessEmpty(1, job.priority ?? "");
  writer.uintFieldUnlessZero(2, job.ttlMs ?? 0);
  writer.textFieldUnlessEmpty(3, slot);
  if (maxDelayMs !== undefined) writer.uintField(4, maxDelayMs);
  writer.uintFieldUnlessZero(5, job.keepResultMs ?? 0);
  writer.textFieldUnlessEmpty(6, uniqueSlot);
  writer.end(mark);
}

/**
 * Reads the options after their tag. Returns undefined if none is set. As protobuf requires, a repeated occurrence of
 * the field is merged into the `earlier` one. Throws MALFORMED_REQUEST.
 */
export function decodeJobOptions(
  reader: WireReader,
  earlier: HotJobOptions | undefined,
): HotJobOptions | undefined {
  const outer = reader.enter();
  let { priority, ttlMs, slot, uniqueSlot, maxDelayMs, keepResultMs } = earlier ?? NO_OPTIONS;
  while (reader.next()) {
    if (reader.field === 1) priority = reader.text();
    else if (reader.field === 2) ttlMs = reader.uint32();
    else if (reader.field === 3) slot = reader.text();
    else if (reader.field === 4) maxDelayMs = reader.uint32();
    else if (reader.field === 5) keepResultMs = reader.uint32();
    else if (reader.field === 6) uniqueSlot = reader.text();
    else reader.skip();
  }
  reader.leave(outer);
  return jobOptionsOf({ priority, ttlMs, slot, uniqueSlot, maxDelayMs, keepResultMs });
}

/** Returns the options without the fields that have their protobuf default, or undefined if no field remains. */
export function jobOptionsOf(job: HotJobOptions): HotJobOptions | undefined {
  const priority = job.priority === "" ? undefined : job.priority;
  const ttlMs = job.ttlMs === 0 ? undefined : job.ttlMs;
  const slot = job.slot === "" ? undefined : job.slot;
  const uniqueSlot = job.uniqueSlot === "" ? undefined : job.uniqueSlot;
  const keepResultMs = job.keepResultMs === 0 ? undefined : job.keepResultMs;
  const { maxDelayMs } = job;
  if ((priority ?? ttlMs ?? slot ?? uniqueSlot ?? maxDelayMs ?? keepResultMs) === undefined)
    return undefined;
  return { priority, ttlMs, slot, uniqueSlot, maxDelayMs, keepResultMs };
}

const NO_OPTIONS: HotJobOptions = {};
