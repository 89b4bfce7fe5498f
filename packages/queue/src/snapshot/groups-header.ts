/**
 * The fields that a cluster with data groups adds to the checkpoint header.
 *
 *     u32 layout version, or 0 · [u32 length · layout]
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import type { Core } from "../core.ts";

/** Appends the fields. */
export function encodeGroupsHeader(writer: ByteWriter, { layout }: Core): void {
  writer.u32(layout?.version ?? 0);
  if (layout !== undefined) {
    writer.u32(layout.bytes.length);
    writer.raw(layout.bytes);
  }
}

/** Reads the fields into `core`. Malformed fields fail the reader. */
export function decodeGroupsHeader(reader: ByteReader, core: Core): void {
  const version = reader.u32();
  if (version > 0) core.layout = { version, bytes: reader.raw(reader.u32()).slice() };
}
