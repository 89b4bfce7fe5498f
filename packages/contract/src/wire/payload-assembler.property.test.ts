/** Tests the assembly of WebSocket payloads from reads of any size. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { FRAME_BYTES_MAX } from "../stream.ts";
import { PayloadAssembler } from "./payload-assembler.ts";

const PATTERN = Uint8Array.from({ length: 251 }, (_, i) => i);

function headerOf(length: number, isMasked: boolean): Buffer {
  const [code, extra] = length < 126 ? [length, 0] : length < 65_536 ? [126, 2] : [127, 8];
  const extended = Buffer.alloc(8);
  extended.writeUInt32BE(length, 4);
  const start = Buffer.of(0x82, code | (isMasked ? 0x80 : 0));
  return Buffer.concat([start, extended.subarray(8 - extra), Buffer.alloc(isMasked ? 4 : 0, 0xff)]);
}

/** Returns the chunks that are emitted if the reads of `stream` have the given sizes in turn. */
function chunksOf(stream: Buffer, readSizes: readonly number[], mayReserve: boolean): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  const assembler = new PayloadAssembler({
    allocate: (bytes) => new Uint8Array(bytes),
    mayReserve: () => mayReserve,
    emit: (chunk) => chunks.push(chunk),
  });
  assembler.beginFrames();
  for (let at = 0, reads = 0; at < stream.length; reads++) {
    const size = readSizes[reads % readSizes.length] ?? 1;
    const count = stream.copy(assembler.nextBuffer(), 0, at, at + size);
    assembler.onRead(count);
    at += count;
  }
  expect(assembler.reservedBytes).toBe(0);
  return chunks;
}

test("all bytes are emitted in order, and a payload that exceeds one read is one chunk", () => {
  const length = fc.constantFrom(0, 1, 125, 126, 32_768, 65_535, 65_536, 200_000);
  const frames = fc.array(fc.tuple(length, fc.boolean()));
  const sizes = fc.array(fc.constantFrom(1, 2, 3, 9, 130, 1_000_000));
  fc.assert(
    fc.property(frames, sizes, fc.boolean(), (all, readSizes, mayReserve) => {
      const stream = Buffer.concat(
        all.flatMap(([bytes, isMasked]) => [
          headerOf(bytes, isMasked),
          Buffer.alloc(bytes, PATTERN),
        ]),
      );
      const chunks = chunksOf(stream, [...readSizes, 20_000], mayReserve);
      expect(Buffer.concat(chunks).equals(stream)).toBe(true);
      const assembled = mayReserve ? all.filter(([bytes]) => bytes === 200_000) : [];
      expect(chunks.filter((chunk) => chunk.length === 200_000).length).toBe(assembled.length);
    }),
  );
});

test("no memory is reserved for a frame above the size limit", () => {
  const stream = Buffer.concat([headerOf(FRAME_BYTES_MAX + 1, true), PATTERN]);
  expect(Buffer.concat(chunksOf(stream, [100], true))).toEqual(stream);
});
