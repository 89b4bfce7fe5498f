/** Tests the encoding, chunking and indexing of archived request records. */
import { ByteWriter, must, Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { COMMAND } from "../../format/commands/command.ts";
import { IndexedRecords, RecordChunker } from "./archived-period.ts";
import { CHUNK_BYTES, CHUNKS_MAX } from "./record-index.ts";

/** Returns hashes that differ in few bytes, so that many of them collide in the index. */
function hashOf(random: Prng): Uint8Array {
  const hash = Uint8Array.from({ length: 16 }, () => 0xff);
  for (let i = 0; i < 12; i++) if (random.chance(1, 4)) hash[i] = random.between(0, 255);
  return hash;
}

function sent(queue: number, first: number, count: number): Uint8Array {
  const writer = new ByteWriter(15);
  writer.u8(COMMAND.send);
  writer.u48(queue);
  writer.u48(first);
  writer.u16(count);
  return writer.take();
}

function outcomeOf(random: Prng): Uint8Array {
  const most = 2 ** 48 - 1;
  return random.pick([
    () => sent(random.between(1, 300), random.nextU32() * 0xffff, random.between(1, 1_000)),
    () => sent(most, most, 0xffff),
    // A send record with a sequence number per message is longer and is stored uncompressed.
    () => Uint8Array.from({ length: 27 }, (_, i) => (i === 0 ? COMMAND.send : i)),
    () => Uint8Array.from({ length: 15 }, () => COMMAND.purgeQueue),
    () => new Uint8Array(random.between(1, 255)).fill(COMMAND.tombstone),
  ])();
}

describe("archived request records", () => {
  test("records are found by the first twelve bytes of their hashes", () => {
    const random = new Prng(1);
    const records = new IndexedRecords();
    const chunks: Uint8Array[] = [];
    const chunker = new RecordChunker((chunk) => {
      chunks.push(chunk);
      expect(records.add(chunk)).toBe(true);
    });
    const known = new Map<string, Uint8Array>();
    for (let i = 0; i < 2_500; i++) {
      const hash = hashOf(random);
      const name = hash.subarray(0, 12).join();
      if (known.has(name)) continue;
      const outcome = outcomeOf(random);
      known.set(name, outcome);
      chunker.add(hash, outcome);
    }
    chunker.end();
    chunker.end();
    expect(records.chunks).toEqual(chunks);
    const lengths = chunks.map(({ length }) => length);
    expect(Math.max(...lengths)).toBeLessThanOrEqual(CHUNK_BYTES);
    expect(Math.min(...lengths.slice(0, -1))).toBeGreaterThan(CHUNK_BYTES - 300);
    const wrong = [...known].filter(([name, outcome]) => {
      const hash = Uint8Array.from(name.split(","), Number);
      return records.find(hash)?.join() !== outcome.join();
    });
    expect(wrong).toEqual([]);
    for (let i = 0; i < 500; i++) {
      const hash = hashOf(random);
      if (!known.has(hash.subarray(0, 12).join())) expect(records.find(hash)).toBeUndefined();
    }
    // A slot has four bytes. Each of the 64 tables is at most three quarters full and grows by half.
    const tables = Array.from({ length: 64 }, (_, i) => ({
      size: 32 + Math.floor(i / 4),
      count: 0,
    }));
    for (const name of known.keys()) {
      const table = must(tables[Number.parseInt(name, 10) % 64], "a table");
      table.count += 1;
      if (table.count > table.size * 0.75) table.size = Math.ceil(table.size * 1.5);
    }
    const index = records.bytes - lengths.reduce((sum, length) => sum + length, 0);
    expect(index).toBe(tables.reduce((sum, { size }) => sum + size * 4, 0));
  });

  test("a record over 255 bytes is not archived", () => {
    const records = new IndexedRecords();
    const chunker = new RecordChunker((chunk) => records.add(chunk));
    const hashes = [1, 2].map((first) => new Uint8Array(16).fill(first));
    for (const [i, hash] of hashes.entries()) chunker.add(hash, new Uint8Array(255 + i).fill(9));
    chunker.end();
    expect(hashes.map((hash) => records.find(hash)?.length)).toEqual([255, undefined]);
  });

  test("the chunker fills a chunk to its last byte", () => {
    const chunks: number[] = [];
    const chunker = new RecordChunker((chunk) => chunks.push(chunk.length));
    // Each record has 256 bytes, including its hash and length.
    const outcome = new Uint8Array(243).fill(9);
    for (let i = 0; i < 257; i++) chunker.add(new Uint8Array(16), outcome);
    chunker.end();
    expect(chunks).toEqual([CHUNK_BYTES, 256]);
    for (let i = 0; i < 255; i++) chunker.add(new Uint8Array(16), outcome);
    chunker.add(new Uint8Array(16), new Uint8Array(244).fill(9));
    chunker.end();
    expect(chunks.slice(2)).toEqual([CHUNK_BYTES - 256, 257]);
  });

  test("a chunk of exactly the maximum size is accepted, and a larger one is rejected", () => {
    // Each record has 256 bytes, including its hash and length.
    const record = Uint8Array.of(...new Uint8Array(12).fill(5), 243, ...new Uint8Array(243));
    const chunk = new Uint8Array(CHUNK_BYTES + 256);
    for (let at = 0; at < chunk.length; at += 256) chunk.set(record, at);
    const records = new IndexedRecords();
    expect([records.add(chunk), records.add(chunk.subarray(0, CHUNK_BYTES))]).toEqual([
      false,
      true,
    ]);
    expect(records.find(new Uint8Array(12).fill(5))).toEqual(new Uint8Array(243));
  });

  test("chunks beyond the maximum number are dropped", () => {
    const records = new IndexedRecords();
    const hashAt = (n: number): Uint8Array => {
      const hash = new Uint8Array(12);
      new DataView(hash.buffer).setUint32(0, Math.imul(n + 1, 0x9e37_79b1));
      return hash;
    };
    for (let n = 0; n <= CHUNKS_MAX; n++) {
      expect(records.isFull).toBe(n === CHUNKS_MAX);
      expect(records.add(Uint8Array.of(...hashAt(n), 2, 7, n))).toBe(true);
    }
    const last = must(records.find(hashAt(CHUNKS_MAX - 1)), "the last stored record");
    expect([...last]).toEqual([7, (CHUNKS_MAX - 1) & 0xff]);
    expect(records.find(hashAt(CHUNKS_MAX))).toBeUndefined();
  });

  test("a truncated or oversized chunk is rejected entirely", () => {
    const hash = new Uint8Array(12).fill(5);
    const whole = Uint8Array.of(...hash, 2, 7, 8);
    const send = Uint8Array.of(...new Uint8Array(12).fill(6), 0, 1, 2, 3);
    const bad = [
      whole.slice(0, -1),
      Uint8Array.of(...whole, ...send.slice(0, -1)),
      Uint8Array.of(...whole, 1),
      new Uint8Array(CHUNK_BYTES + 1).fill(1),
    ];
    const records = new IndexedRecords();
    for (const bytes of bad) expect(records.add(bytes)).toBe(false);
    expect([records.find(hash), records.chunks]).toEqual([undefined, []]);
    expect(records.add(Uint8Array.of(...whole, ...send))).toBe(true);
    expect(records.find(hash)).toEqual(Uint8Array.of(7, 8));
    expect(records.find(send)).toEqual(sent(1, 2, 3));
  });

  test("a send record with out-of-range numbers is treated as not found", () => {
    const numbers = [
      [2 ** 48, 1, 1],
      [1, 2 ** 48, 1],
      [1, 1, 2 ** 16],
    ];
    for (const each of numbers) {
      const writer = new ByteWriter();
      writer.raw(new Uint8Array(12).fill(6));
      writer.u8(0);
      for (const number of each) writer.varint(number);
      const records = new IndexedRecords();
      expect(records.add(writer.take())).toBe(true);
      expect(records.find(new Uint8Array(12).fill(6))).toBeUndefined();
    }
  });
});
