/** Tests which bytes of the cluster secret message ids reveal. */
import { toHex } from "@kqueuey/base";
import { expect, test } from "vitest";
import { queueId, sequence } from "../ids.ts";
import { CLUSTER_SECRET_BYTES, messageIdKey } from "./cluster-secret.ts";
import { messageId, messageIdRange } from "./message-id.ts";

const SECRET = Uint8Array.from({ length: CLUSTER_SECRET_BYTES }, (_, at) => at * 37 + 11);
const QUEUE = queueId(3);
const FIRST = sequence(1);

test("message ids depend on the first 16 bytes of the secret and on none of the last 16", () => {
  const idsOf = (secret: Uint8Array): string =>
    messageId(secret, QUEUE, FIRST) +
    toHex(messageIdRange(secret, QUEUE, { first: FIRST, count: 9 }));
  const isUsed = Array.from(SECRET, (byte, at) => idsOf(SECRET.with(at, ~byte)) !== idsOf(SECRET));
  expect(isUsed).toEqual(Array.from({ length: 32 }, (_, at) => at < 16));
});

test("two ids with known queue and sequence numbers determine the key of message ids", () => {
  const first = messageIdRange(SECRET, QUEUE, { first: FIRST, count: 1 });
  const second = messageId(SECRET, QUEUE, sequence(2));
  const candidates = Array.from({ length: 64 }, (_, lostBits) => keyOfFirstId(first, lostBits));
  const matching = candidates.filter((key) => messageId(key, QUEUE, sequence(2)) === second);
  expect(matching).toEqual([messageIdKey(SECRET)]);
});

/** Runs the mix backwards, given a guess of the six bits that the UUID version and variant have replaced. */
function keyOfFirstId(id: Uint8Array, lostBits: number): Uint8Array {
  const view = new DataView(id.slice().buffer);
  let a = view.getInt32(0);
  let b = (view.getInt32(4) & ~0xf000) | ((lostBits & 15) << 12);
  let c = (view.getInt32(8) & 0x3fff_ffff) | ((lostBits >>> 4) << 30);
  let d = view.getInt32(12);
  for (const [step, word] of [0xff, 0, FIRST, 0, QUEUE].entries()) {
    a ^= word;
    for (let rounds = step === 0 ? 8 : 2; rounds > 0; rounds--) {
      c = rotateRight(c, 16);
      b = rotateRight(b ^ c, 13);
      c = (c - b) | 0;
      d = rotateRight(d ^ a, 7);
      a = rotateRight(a - d, 16);
      d = rotateRight(d ^ c, 8);
      c = (c - d) | 0;
      b = rotateRight(b ^ a, 5);
      a = (a - b) | 0;
    }
    d ^= word;
  }
  const words = [a ^ 0x736f6d65, b ^ 0x646f7261, c ^ 0x6c796765, d ^ 0x74656462];
  for (const [at, word] of words.entries()) view.setInt32(at * 4, word, true);
  return new Uint8Array(view.buffer);
}

function rotateRight(word: number, bits: number): number {
  return (word >>> bits) | (word << (32 - bits));
}
