/** Tests how frames are divided into socket writes. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { writeFrame } from "./frame-writer.ts";

function writesOf(chunks: readonly Uint8Array[]): Uint8Array[] {
  const writes: Uint8Array[] = [];
  writeFrame({ write: (bytes) => writes.push(bytes) }, chunks, Buffer.concat(chunks).length);
  return writes;
}

test("a frame is its length followed by its chunks, whatever their sizes", () => {
  fc.assert(
    fc.property(fc.array(fc.constantFrom(0, 1, 14, 2_046, 4_091, 4_092, 9_000)), (sizes) => {
      const chunks = sizes.map((size, at) => new Uint8Array(size).fill(at + 1));
      const written = Buffer.concat(writesOf(chunks));
      expect(written.readUInt32LE()).toBe(written.length - 4);
      expect(written.subarray(4).equals(Buffer.concat(chunks))).toBe(true);
    }),
  );
});

test("small chunks share one write, and a large chunk is not copied", () => {
  const large = new Uint8Array(4_096);
  const writes = writesOf([new Uint8Array(14), new Uint8Array(200), large]);
  expect(writes.map(({ length }) => length)).toEqual([218, 4_096]);
  expect(writes[1]).toBe(large);
});
