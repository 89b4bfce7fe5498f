/** Test helpers that pin a message's encoding by its leading bytes, because other versions must be able to read it. */
import { toHex } from "@kqueuey/base";
import { describe, expect, test } from "vitest";

export interface Codec<T> {
  encode(message: T): Uint8Array;
  decode(bytes: Uint8Array): T | undefined;
}

/**
 * Messages with the hex digits that their encodings begin with. Digits that white space divides into fields are the
 * complete encoding.
 */
export type Pinned<T> = readonly (readonly [begins: string, message: T])[];

/**
 * Defines tests that each message keeps its leading bytes, survives a round trip, and is decoded safely when altered.
 */
export function pin<T>(name: string, { encode, decode }: Codec<T>, pinned: Pinned<T>): void {
  const cases = pinned.map(([hex, message]) => {
    const digits = hex.replace(/\s/g, "");
    return [digits.slice(0, 40), message, { digits, isComplete: digits !== hex }] as const;
  });
  describe(name, () => {
    test.each(cases)(
      "the encoding that starts with %s is stable and survives a round trip",
      (_begins, message, { digits, isComplete }) => {
        const bytes = encode(message);
        expect(toHex(bytes).slice(0, isComplete ? undefined : digits.length)).toBe(digits);
        expect(decode(bytes)).toEqual(message);
      },
    );

    test.each(cases)(
      "the encoding that starts with %s is rejected or decodes consistently when truncated or extended",
      (_begins, message) => {
        const bytes = encode(message);
        const others = [new Uint8Array([...bytes, 0])];
        for (let at = 0; at < bytes.length; at++) others.push(bytes.slice(0, at));
        for (const other of others) {
          const read = decode(other);
          if (read !== undefined) expect(toHex(encode(read))).toBe(toHex(other));
        }
      },
    );

    test.each(cases)(
      "the encoding that starts with %s never throws when a byte is corrupt",
      (_begins, message) => {
        const bytes = encode(message);
        for (let at = 0; at < bytes.length; at++) {
          for (const byte of [0, 0xff]) decode(bytes.with(at, byte));
        }
      },
    );
  });
}

/** Asserts that a message is rejected if its byte at offset `at` is replaced by `byte`. */
export function expectRejected<T>(
  { encode, decode }: Codec<T>,
  message: T,
  at: number,
  byte = 0xff,
): void {
  expect(decode(encode(message))).toEqual(message);
  expect(decode(encode(message).with(at, byte))).toBeUndefined();
}
