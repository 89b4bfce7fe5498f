/** Tests the fuzzer's input minimiser and byte mutator. */
import { Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { minimise } from "./minimise.ts";
import { Mutator, replaced, varintBytes } from "./mutate.ts";

describe("minimise", () => {
  test("minimising removes every byte that the failure does not depend on", async () => {
    const input = Uint8Array.from({ length: 500 }, (_, i) => i % 251);
    const fails = async (bytes: Uint8Array): Promise<boolean> =>
      bytes.includes(7) && bytes.includes(200);
    expect(await minimise(input, fails)).toEqual(Uint8Array.of(7, 200));
  });

  test("minimising leaves an input unchanged when the failure depends on every byte", async () => {
    const input = Uint8Array.of(1, 2, 3);
    const fails = async (bytes: Uint8Array): Promise<boolean> => bytes.join() === "1,2,3";
    expect(await minimise(input, fails)).toEqual(input);
  });
});

describe("Mutator", () => {
  test("the same seed produces the same mutations, and the original input is not modified", () => {
    const input = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8);
    const run = (): string[] => {
      const mutator = new Mutator(new Prng(5), () => [input, Uint8Array.of(9, 9)]);
      return Array.from({ length: 300 }, () => mutator.bytes(input).join());
    };
    expect(run()).toEqual(run());
    expect(new Set(run()).size).toBeGreaterThan(200);
    expect(input.join()).toBe("1,2,3,4,5,6,7,8");
  });

  test("the byte helpers replace a range, append bytes and encode a varint", () => {
    const bytes = Uint8Array.of(1, 2, 3);
    expect(replaced(bytes, 1, 1, Uint8Array.of(8, 9)).join()).toBe("1,8,9,3");
    expect(replaced(bytes, 3, 0, Uint8Array.of(4)).join()).toBe("1,2,3,4");
    expect(varintBytes(300).join()).toBe("172,2");
  });
});
