/**
 * The fields that a cluster with data groups adds to the checkpoint header.
 *
 *     u32 layout version, or 0 · [u32 length · layout] · u48 created below
 *     transfers (see transfer-state.ts)
 *     in group 0 from feature level 6: u48 next run · u16 count · u16 for each group that may still have schedules
 *     in group 0 once it has had a topic: u48 id of the first topic
 *     in a data group from feature level 6: u32 count · for each queue, u48 id · u32 schedules that it has handed over
 */

import type { ByteReader, ByteWriter } from "@kqueuey/base";
import type { Core } from "../../state/core.ts";
import { sortedEntries } from "../../state/units/sorted-entries.ts";

/** Appends the fields. */
export function encodeGroupsHeader(writer: ByteWriter, core: Core): void {
  const { layout, createdBelow, transfers } = core;
  writer.u32(layout?.version ?? 0);
  if (layout !== undefined) {
    writer.u32(layout.bytes.length);
    writer.raw(layout.bytes);
  }
  writer.u48(createdBelow);
  transfers.encode(writer);
  if (hasRegistry(core)) core.schedules.encodeHeader(writer);
  else if (core.rules.hasScheduleRegistry) encodeHandedOver(core, writer);
  const { firstTopicId } = core.catalogue;
  if (hasRegistry(core) && firstTopicId !== undefined) writer.u48(firstTopicId);
}

/** Reads the fields into `core`. Malformed fields fail the reader. */
export function decodeGroupsHeader(reader: ByteReader, core: Core): void {
  const version = reader.u32();
  if (version > 0) core.layout = { version, bytes: reader.raw(reader.u32()).slice() };
  core.createdBelow = reader.u48();
  core.transfers.decode(reader);
  if (hasRegistry(core)) core.schedules.decodeHeader(reader);
  else if (core.rules.hasScheduleRegistry) decodeHandedOver(core, reader);
  if (hasRegistry(core) && reader.remaining > 0) core.catalogue.firstTopicId = reader.u48();
}

function hasRegistry({ group, rules }: Core): boolean {
  return group === 0 && rules.hasScheduleRegistry;
}

function encodeHandedOver({ schedules }: Core, writer: ByteWriter): void {
  writer.u32(schedules.handedOver.size);
  for (const [queue, count] of sortedEntries(schedules.handedOver)) {
    writer.u48(queue);
    writer.u32(count);
  }
}

function decodeHandedOver({ schedules }: Core, reader: ByteReader): void {
  for (let left = reader.u32(); left > 0 && reader.ok; left--)
    schedules.handedOver.set(reader.u48(), reader.u32());
}
