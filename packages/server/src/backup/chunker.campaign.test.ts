/** Tests that content-defined part boundaries survive the removal of records. */
import { ByteWriter } from "@kqueuey/base";
import type { SnapshotChunkLocation } from "@kqueuey/storage";
import { expect, test } from "vitest";
import { nodeCrc32 } from "../host/crc32.ts";
import { Chunker } from "./chunker.ts";

const CHUNK_BYTES = 100_000;

/** Builds a record as in a body file: length, checksum and content. */
function record(number: number, length: number): Uint8Array {
  const content = new Uint8Array(length).map((_, at) => (number * 31 + at * 7) & 0xff);
  const writer = new ByteWriter(length + 8);
  writer.u32(length + 8);
  writer.u32(nodeCrc32(Buffer.from(`record ${number}`)));
  writer.raw(content);
  return writer.take();
}

async function cut(records: readonly Uint8Array[]): Promise<readonly Buffer[]> {
  const bytes = Buffer.concat([new Uint8Array(16), ...records]);
  const parts: Buffer[] = [];
  const chunker = new Chunker(async (part) => {
    parts.push(Buffer.from(part));
  });
  const file = { kind: "bodies", number: 1, length: bytes.length } as const;
  for (let position = 0; position < bytes.length; position += CHUNK_BYTES) {
    const chunk = bytes.subarray(position, position + CHUNK_BYTES);
    const location: SnapshotChunkLocation = { file, position, length: chunk.length };
    await chunker.add(location, chunk);
  }
  expect(Buffer.concat(parts).equals(bytes)).toBe(true);
  return parts;
}

test("most parts stay identical when records are removed before and between them", async () => {
  const records = Array.from({ length: 5_000 }, (_, number) =>
    record(number, 100 + (number % 900)),
  );
  const before = new Set((await cut(records)).map((part) => part.toString("latin1")));
  const left = records.filter((_, number) => number >= 100 && number % 1_000 !== 0);
  const after = await cut(left);
  const added = after.filter((part) => !before.has(part.toString("latin1")));
  expect(after.length).toBeGreaterThan(100);
  expect(added.length).toBeLessThanOrEqual(6);
});

test("an oversized record starts a new part and is split at fixed offsets", async () => {
  const large = record(1, 700_000);
  const small = Array.from({ length: 50 }, (_, number) => record(number + 2, 50));
  const first = new Set((await cut([large, ...small])).map((part) => part.toString("latin1")));
  const second = await cut([...small.slice(20), large]);
  expect(second.filter((part) => first.has(part.toString("latin1"))).length).toBeGreaterThanOrEqual(
    2,
  );
});
