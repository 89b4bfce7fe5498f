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
  /** 0 is a value of its own, which the broker refuses. */
  readonly cost?: number | undefined;
  /** The number of children of a parent. 0 is a value of its own. */
  readonly children?: number | undefined;
  readonly allowFailures?: boolean | undefined;
  readonly parent?: HotParentRef | undefined;
  readonly inheritsParent?: boolean | undefined;
  /** The receipt handle of the running job that sends this parent. */
  readonly joins?: string | undefined;
}

/** The place of a child in its parent. */
interface HotParentRef {
  readonly queue: string;
  readonly id: string;
  readonly index?: number | undefined;
  /** Sends the child again if its place has failed. */
  readonly repair?: boolean | undefined;
  /** The number of children with which the parent must have been sent. */
  readonly children?: number | undefined;
}

/** Writes the options as field `field`. */
export function encodeJobOptions(writer: WireWriter, field: number, job: HotJobOptions): void {
  const { slot = "", uniqueSlot = "", maxDelayMs, children, parent } = job;
  const mark = writer.begin(field, slot.length + uniqueSlot.length + 16);
  writer.textFieldUnlessEmpty(1, job.priority ?? "");
  writer.uintFieldUnlessZero(2, job.ttlMs ?? 0);
  writer.textFieldUnlessEmpty(3, slot);
  if (maxDelayMs !== undefined) writer.uintField(4, maxDelayMs);
  writer.uintFieldUnlessZero(5, job.keepResultMs ?? 0);
  writer.textFieldUnlessEmpty(6, uniqueSlot);
  if (children !== undefined) writer.uintField(7, children);
  writer.boolFieldUnlessFalse(8, job.allowFailures === true);
  if (parent !== undefined) encodeParentRef(writer, parent);
  writer.boolFieldUnlessFalse(10, job.inheritsParent === true);
  if (job.cost !== undefined) writer.uintField(11, job.cost);
  if (job.joins !== undefined) writer.textFieldUnlessEmpty(12, job.joins);
  writer.end(mark);
}

function encodeParentRef(writer: WireWriter, parent: HotParentRef): void {
  const { queue, id, index, repair, children } = parent;
  const mark = writer.begin(9, queue.length + id.length + 8);
  writer.textFieldUnlessEmpty(1, queue);
  writer.textFieldUnlessEmpty(2, id);
  if (index !== undefined) writer.uintField(3, index);
  writer.boolFieldUnlessFalse(4, repair === true);
  if (children !== undefined) writer.uintField(5, children);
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
  let { children, allowFailures, parent, inheritsParent, cost, joins } = earlier ?? NO_OPTIONS;
  while (reader.next()) {
    if (reader.field === 1) priority = reader.text();
    else if (reader.field === 2) ttlMs = reader.uint32();
    else if (reader.field === 3) slot = reader.text();
    else if (reader.field === 4) maxDelayMs = reader.uint32();
    else if (reader.field === 5) keepResultMs = reader.uint32();
    else if (reader.field === 6) uniqueSlot = reader.text();
    else if (reader.field === 7) children = reader.uint32();
    else if (reader.field === 8) allowFailures = reader.bool();
    else if (reader.field === 9) parent = decodeParentRef(reader, parent);
    else if (reader.field === 10) inheritsParent = reader.bool();
    else if (reader.field === 11) cost = reader.uint32();
    else if (reader.field === 12) joins = reader.text();
    else reader.skip();
  }
  reader.leave(outer);
  return jobOptionsOf({
    priority,
    ttlMs,
    slot,
    uniqueSlot,
    maxDelayMs,
    keepResultMs,
    cost,
    children,
    allowFailures,
    parent,
    inheritsParent,
    joins,
  });
}

function decodeParentRef(reader: WireReader, earlier: HotParentRef | undefined): HotParentRef {
  const outer = reader.enter();
  let { queue, id, index, repair, children } = earlier ?? NO_PARENT;
  while (reader.next()) {
    if (reader.field === 1) queue = reader.text();
    else if (reader.field === 2) id = reader.text();
    else if (reader.field === 3) index = reader.uint32();
    else if (reader.field === 4) repair = reader.bool() || undefined;
    else if (reader.field === 5) children = reader.uint32();
    else reader.skip();
  }
  reader.leave(outer);
  return { queue, id, index, repair, children };
}

/** Returns the options without the fields that have their protobuf default, or undefined if no field remains. */
export function jobOptionsOf(job: HotJobOptions): HotJobOptions | undefined {
  const priority = job.priority === "" ? undefined : job.priority;
  const ttlMs = job.ttlMs === 0 ? undefined : job.ttlMs;
  const slot = job.slot === "" ? undefined : job.slot;
  const uniqueSlot = job.uniqueSlot === "" ? undefined : job.uniqueSlot;
  const keepResultMs = job.keepResultMs === 0 ? undefined : job.keepResultMs;
  const { maxDelayMs, cost, children, parent } = job;
  const allowFailures = job.allowFailures || undefined;
  const inheritsParent = job.inheritsParent || undefined;
  const joins = job.joins || undefined;
  if ((children ?? allowFailures ?? parent ?? inheritsParent ?? joins) !== undefined)
    return {
      priority,
      ttlMs,
      slot,
      uniqueSlot,
      maxDelayMs,
      keepResultMs,
      cost,
      children,
      allowFailures,
      parent,
      inheritsParent,
      joins,
    };
  if ((priority ?? ttlMs ?? slot ?? uniqueSlot ?? maxDelayMs ?? keepResultMs ?? cost) === undefined)
    return undefined;
  return { priority, ttlMs, slot, uniqueSlot, maxDelayMs, keepResultMs, cost };
}

const NO_OPTIONS: HotJobOptions = {};
const NO_PARENT: HotParentRef = { queue: "", id: "" };
