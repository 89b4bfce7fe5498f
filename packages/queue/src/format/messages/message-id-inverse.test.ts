/** Tests that a message's sequence number can be recovered from its id. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { queueId, sequence } from "../ids.ts";
import { messageId } from "./message-id.ts";
import { messageIdBytes, sequenceOfId } from "./message-id-inverse.ts";

const key = fc.uint8Array({ minLength: 32, maxLength: 32 });
const id48 = fc.integer({ min: 1, max: 2 ** 48 - 1 });

test("sequenceOfId recovers the sequence number from which an id was derived", () => {
  fc.assert(
    fc.property(key, id48, id48, (secret, queue, number) => {
      const id = messageIdBytes(messageId(secret, queueId(queue), sequence(number)));
      const range = { queue: queueId(queue), end: number + 1 };
      expect(id && sequenceOfId(secret, id, range)).toBe(number);
    }),
    { numRuns: 300 },
  );
});

test("sequenceOfId recovers sequence numbers of every bit length, also from ids in upper case", () => {
  fc.assert(
    fc.property(key, id48, fc.integer(), (secret, queue, digits) => {
      for (let bits = 1; bits <= 32; bits++) {
        const number = (digits | (1 << 31)) >>> (32 - bits);
        const text = messageId(secret, queueId(queue), sequence(number));
        const id = messageIdBytes(text.toUpperCase());
        const range = { queue: queueId(queue), end: number + 1 };
        expect(id && sequenceOfId(secret, id, range)).toBe(number);
      }
    }),
  );
});

test("sequenceOfId finds nothing for an id of another queue or of a future message", () => {
  const secret = new Uint8Array(32).fill(7);
  const id = messageIdBytes(messageId(secret, queueId(3), sequence(50))) ?? new Uint8Array(16);
  expect(sequenceOfId(secret, id, { queue: queueId(3), end: 51 })).toBe(50);
  expect(sequenceOfId(secret, id, { queue: queueId(3), end: 50 })).toBeUndefined();
  expect(sequenceOfId(secret, id, { queue: queueId(4), end: 1_000 })).toBeUndefined();
});

test("messageIdBytes rejects text that is not a UUID", () => {
  for (const text of ["", "12", "00000000-0000-8000-8000-00000000000g", `${"0".repeat(32)}`]) {
    expect(messageIdBytes(text)).toBeUndefined();
  }
});
