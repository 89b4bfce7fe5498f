/** Tests the folded CRC against zlib, and the choice between them. */
import { crc32 } from "node:zlib";
import { type Crc32, Prng } from "@kqueuey/base";
import { expect, onTestFinished, test, vi } from "vitest";
import { chooseCrc32 } from "./choose-crc32.ts";
import { createFoldedCrc32, FOLDED_BYTES_MIN } from "./folded-crc32.ts";

test("the folded CRC equals zlib's for any seed and offset, and for every length around a chunk's end", () => {
  const random = new Prng(1);
  const data = Uint8Array.from({ length: 200_000 }, () => random.nextU32());
  const lengths = [FOLDED_BYTES_MIN];
  for (let length = 16_300; length < 19_000; length++) lengths.push(length);
  for (let i = 0; i < 300; i++) lengths.push(random.between(FOLDED_BYTES_MIN, 190_000));
  const folded = createFoldedCrc32();
  const wrong = lengths.filter((length) => {
    const offset = random.between(0, 10_000);
    const bytes = data.subarray(offset, offset + length);
    const seed = random.pick([0, 0xffff_ffff, random.nextU32()]);
    return folded(bytes, seed) !== crc32(bytes, seed);
  });
  expect(wrong).toEqual([]);
  expect(folded(data)).toBe(crc32(data));
});

test.each([
  { kind: "faster", costMs: 1, result: 7, chosen: "candidate" },
  { kind: "slower", costMs: 3, result: 7, chosen: "fallback" },
  { kind: "faster but wrong", costMs: 1, result: 8, chosen: "fallback" },
])("if the candidate is $kind, the $chosen is chosen", ({ costMs, result, chosen }) => {
  let nowMs = 0;
  const fallback: Crc32 = () => {
    nowMs += 2;
    return 7;
  };
  const candidate: Crc32 = () => {
    nowMs += costMs;
    return result;
  };
  expect(
    chooseCrc32(
      fallback,
      () => candidate,
      () => nowMs,
    ).name,
  ).toBe(chosen);
});

test("a runtime without WebAssembly uses zlib", () => {
  vi.stubGlobal("WebAssembly", undefined);
  onTestFinished(() => {
    vi.unstubAllGlobals();
  });
  expect(createFoldedCrc32).toThrow(TypeError);
  expect(chooseCrc32(crc32, createFoldedCrc32, () => 0)).toBe(crc32);
});
