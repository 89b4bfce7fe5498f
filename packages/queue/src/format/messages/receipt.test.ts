/** Tests the encoding and verification of receipt handles, and the derivation of message ids. */
import { createHmac } from "node:crypto";
import { groupId } from "@kqueuey/base";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { fencingToken, queueId, sequence } from "../ids.ts";
import { messageId } from "./message-id.ts";
import { decodeReceipt, encodeGrantReceipts, grantMac, type Mac, type Receipt } from "./receipt.ts";

const key = new Uint8Array(32).fill(5);
const mac: Mac = (bytes) => createHmac("sha256", key).update(bytes).digest();

/** Encodes the receipt handle of a single message. */
function encodeReceipt(receipt: Receipt, mac16: Uint8Array): string {
  const sequences = Float64Array.of(receipt.sequence);
  const tokens = Float64Array.of(receipt.token);
  const [handle = ""] = encodeGrantReceipts(receipt, { count: 1, sequences, tokens }, { mac16 });
  return handle;
}

const receipts: fc.Arbitrary<Receipt> = fc
  .record({
    group: fc.nat(0xffff),
    queue: fc.integer({ min: 1, max: 2 ** 48 - 1 }),
    number: fc.integer({ min: 1, max: 2 ** 48 - 1 }),
    first: fc.integer({ min: 1, max: 2 ** 48 - 2_000 }),
    count: fc.integer({ min: 1, max: 1_000 }),
    index: fc.nat(999),
  })
  .map(({ group, queue, number, first, count, index }) => ({
    group: groupId(group),
    queueId: queueId(queue),
    sequence: sequence(number),
    token: fencingToken(first + (index % count)),
    grantFirst: fencingToken(first),
    grantCount: count,
  }));

describe("receipt handles", () => {
  it("a receipt handle decodes to the lease that it was made from", () => {
    fc.assert(
      fc.property(receipts, (receipt) => {
        const text = encodeReceipt(receipt, grantMac(receipt, mac));
        expect(text).toMatch(/^[\w-]{55}$/);
        expect(decodeReceipt(text, mac)).toEqual({ ok: true, receipt });
      }),
      { numRuns: 50 },
    );
  });

  it("a receipt handle is rejected if an authenticated character is changed or the key differs", () => {
    fc.assert(
      fc.property(receipts, fc.nat(21), (receipt, at) => {
        const text = encodeReceipt(receipt, grantMac(receipt, mac));
        const other = text[at] === "A" ? "B" : "A";
        const changed = text.slice(0, at) + other + text.slice(at + 1);
        expect(decodeReceipt(changed, mac).ok).toBe(false);
        const foreign: Mac = (bytes) => mac(new Uint8Array([...bytes, 1]));
        expect(decodeReceipt(text, foreign).ok).toBe(false);
      }),
      { numRuns: 50 },
    );
  });

  it("decodeReceipt rejects random text without throwing", () => {
    const garbage = fc.oneof(
      fc.string({ maxLength: 300 }),
      fc.base64String(),
      fc.constant("A".repeat(55)),
    );
    fc.assert(
      fc.property(garbage, (text) => {
        expect(decodeReceipt(text, mac)).toEqual({ ok: false });
      }),
    );
  });
});

describe("the receipt handle format", () => {
  const leased: Receipt = {
    group: groupId(0x0102),
    queueId: queueId(0x0304_0506_0708),
    sequence: sequence(0x090a_0b0c_0d0e),
    token: fencingToken(0x0f10_1112_1314 + 257),
    grantFirst: fencingToken(0x0f10_1112_1314),
    grantCount: 300,
  };

  it("a receipt handle issued by an earlier version is still accepted", () => {
    const text = "AQIBCAcGBQQDFBMSERAPLAEODQwLCgkBAanWUyCz3NXNwHoSooRZA_w";
    expect(encodeReceipt(leased, grantMac(leased, mac))).toBe(text);
    expect(decodeReceipt(text, mac)).toEqual({ ok: true, receipt: leased });
  });

  /** Builds a handle with some bytes changed and a valid MAC. */
  function withChangedBytes(changes: readonly (readonly [at: number, value: number])[]): string {
    const bytes = Buffer.from(encodeReceipt(leased, grantMac(leased, mac)), "base64url");
    for (const [at, value] of changes) bytes[at] = value;
    bytes.set(mac(bytes.subarray(0, 17)).subarray(0, 16), 25);
    return bytes.toString("base64url");
  }

  const zeroes = (from: number) => Array.from({ length: 6 }, (_, i) => [from + i, 0] as const);
  it.each([
    ["an unknown version", [[0, 2]]],
    ["queue id 0", zeroes(3)],
    ["first token 0", zeroes(9)],
    ["tokens over 48 bits", Array.from({ length: 6 }, (_, i) => [9 + i, 255] as const)],
    ["sequence number 0", zeroes(17)],
    ["a token outside its grant", [[23, 300 - 256]]],
  ] as const)("a receipt handle with a valid MAC and %s is rejected", (_, changes) => {
    expect(decodeReceipt(withChangedBytes([]), mac).ok).toBe(true);
    expect(decodeReceipt(withChangedBytes(changes), mac).ok).toBe(false);
  });

  it("a receipt handle over 200 characters is rejected without being decoded", () => {
    const base64 = {
      encode: (): string => "",
      decode: (): Uint8Array => {
        throw new Error("decode was called");
      },
    };
    expect(() => decodeReceipt("A".repeat(200), mac, base64)).toThrow("decode was called");
    expect(decodeReceipt("A".repeat(201), mac, base64).ok).toBe(false);
  });
});

describe("message ids", () => {
  it("a message id is a UUID determined by the key, the queue and the sequence number", () => {
    const id = messageId(key, queueId(1), sequence(1));
    expect(id).toMatch(/^[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
    expect(messageId(key, queueId(1), sequence(1))).toBe(id);
    expect(messageId(new Uint8Array(32).fill(6), queueId(1), sequence(1))).not.toBe(id);
    // The derivation of ids is a stable format: it must not change between versions.
    expect(id).toBe("f4389a1b-a903-88e4-a9db-e1bf411ac9ef");
    const uneven = Uint8Array.from({ length: 32 }, (_, i) => i * 37);
    expect(messageId(uneven, queueId(0x0102_0304_0506), sequence(0x0708_090a_0b0c))).toBe(
      "a4f8563c-25b2-8ffe-8e44-c959bc7f1d56",
    );
  });

  it("the ids of consecutive messages differ in most digits", () => {
    const seen = new Set<string>();
    let equal = 0;
    for (let queue = 1; queue <= 20; queue++) {
      for (let number = 1; number <= 500; number++) {
        const id = messageId(key, queueId(queue), sequence(number));
        const next = messageId(key, queueId(queue), sequence(number + 1));
        for (let i = 0; i < id.length; i++) if (id[i] === next[i] && id[i] !== "-") equal += 1;
        seen.add(id);
      }
    }
    expect(seen.size).toBe(10_000);
    // With 30 free digits of 16 values, one fixed digit and one digit of 4 values, 3.1 digits match on average.
    expect(equal / 10_000).toBeGreaterThan(2.8);
    expect(equal / 10_000).toBeLessThan(3.5);
  });
});
