/** Tests the memory that the entry builder uses. */
import { BufferPool, clusterTime, equalBytes, wallTime } from "@kqueuey/base";
import { expect, test } from "vitest";
import { ENTRY_BYTES_FULL, ENTRY_HEADER_BYTES, EntryBuilder } from "./entry.ts";

const STAMP = { clusterTimeMs: clusterTime(0), wallTimeMs: wallTime(0) };
const ROOM = ENTRY_BYTES_FULL - ENTRY_HEADER_BYTES;

function build(builder: EntryBuilder, commands: readonly Uint8Array[]): Uint8Array {
  for (const command of commands) builder.append(command, 1);
  return builder.finish(STAMP);
}

test("entries of every size expose no old bytes of a slab, and later entries do not change them", () => {
  const create = (length: number): Uint8Array => new Uint8Array(length).fill(0xdb);
  const builder = new EntryBuilder(new BufferPool({ slabBytesMin: 0, freeBytesMax: 0, create }));
  const built = [[], [50, 20_000], [ROOM], [ROOM + 1], [50, ROOM, ROOM, 50], [50]].map(
    (lengths, at) => {
      const commands = lengths.map((length) => new Uint8Array(length).fill(1).fill(at, 40));
      return { commands, entry: build(builder, commands) };
    },
  );
  for (const { commands, entry } of built) {
    expect(equalBytes(entry.subarray(ENTRY_HEADER_BYTES), Buffer.concat(commands))).toBe(true);
    expect(equalBytes(entry, build(new EntryBuilder(), commands))).toBe(true);
  }
});
