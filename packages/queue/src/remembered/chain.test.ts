/** Tests that the chain hash is stable across versions, whose replicas compare it, and across checkpoints. */
import { expect, test } from "vitest";
import { ChainHash } from "./chain.ts";

test("the chain is the same in all versions: replicas of two compare theirs", () => {
  const chain = new ChainHash();
  expect(chain.text).toBe("811c9dc59e3779b9");
  const texts = [1, 0xffff_ffff, 0x12_3456_789a].map((number) => {
    chain.number(number);
    return chain.text;
  });
  expect(texts).toEqual(["a9626095b2c13b0a", "baf99c1edf357a15", "68d95849782749b2"]);
});

test("the chain goes on from what a snapshot keeps of it", () => {
  const chain = new ChainHash();
  chain.mix(7);
  const again = new ChainHash();
  again.restore(chain.first, chain.second);
  chain.mix(8);
  again.mix(8);
  expect(again.text).toBe(chain.text);
  again.restore(0xa, 0xffff_fff0);
  expect([again.first, again.second, again.text]).toEqual([10, 0xffff_fff0, "0000000afffffff0"]);
});
