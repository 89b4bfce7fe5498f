/**
 * Tests that the chain hash, the running hash that replicas compare to detect divergence, is the same across versions
 * and after a restore from a checkpoint.
 */
import { expect, test } from "vitest";
import { ChainHash } from "./chain-hash.ts";

test("the chain hash produces the same values as in earlier versions", () => {
  const chain = new ChainHash();
  expect(chain.text).toBe("811c9dc59e3779b9");
  const texts = [1, 0xffff_ffff, 0x12_3456_789a].map((number) => {
    chain.number(number);
    return chain.text;
  });
  expect(texts).toEqual(["a9626095b2c13b0a", "baf99c1edf357a15", "68d95849782749b2"]);
});

test("a restored chain hash continues like the original", () => {
  const chain = new ChainHash();
  chain.mix(7);
  const restored = new ChainHash();
  restored.restore(chain.first, chain.second);
  chain.mix(8);
  restored.mix(8);
  expect(restored.text).toBe(chain.text);
  restored.restore(0xa, 0xffff_fff0);
  expect([restored.first, restored.second, restored.text]).toEqual([
    10,
    0xffff_fff0,
    "0000000afffffff0",
  ]);
});

test.each([1, 2 ** 31 - 9, 2 ** 32 - 9, 2 ** 51 - 99])(
  "a series from %d hashes like its separate words",
  (first) => {
    const [series, separate] = [new ChainHash(), new ChainHash()];
    series.mixSeries(first, 8, 5);
    for (let i = 0; i < 5; i++) separate.mix(first + 8 * i);
    expect(series.text).toBe(separate.text);
  },
);
