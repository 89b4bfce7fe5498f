/** Tests that the packed (columnar) encoders produce the same bytes, ids and receipts as the per-message ones. */
import { createHmac } from "node:crypto";
import { crc32 } from "node:zlib";
import { ByteWriter, encodeUtf8, groupId, wallTime } from "@kqueuey/base";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  encodePackedSend,
  encodePackedTombstone,
  encodeSend,
  encodeTombstone,
} from "../commands/command-encoders.ts";
import { fencingToken, queueId, sequence } from "../ids.ts";
import { encodeBodyRecord, PLAIN_SENDER_START, readPlainRecord } from "./body-record.ts";
import { messageId, messageIdRange } from "./message-id.ts";
import {
  decodeReceipt,
  decodeReceiptRun,
  encodeGrantReceipts,
  grantMac,
  packReceipts,
  RECEIPT_PART_BYTES,
} from "./receipt.ts";

const requestId = { kind: "hash", hash: new Uint8Array(16).fill(9) } as const;
const mac = (bytes: Uint8Array): Uint8Array => createHmac("sha256", "k").update(bytes).digest();
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const bodies = fc.array(fc.uint8Array({ minLength: 1, maxLength: 300 }), {
  minLength: 1,
  maxLength: 20,
});
const sender = fc.constantFrom("", "anonymous", "ünïcode");

function encodedHex(write: (writer: ByteWriter) => void): string {
  const writer = new ByteWriter();
  write(writer);
  return hex(writer.view());
}

describe("packed sends", () => {
  it("a packed send encodes to the same bytes as a send of individual messages", () => {
    fc.assert(
      fc.property(bodies, sender, (all, from) => {
        const common = { requestId, queueId: queueId(3) };
        const sentAtMs = wallTime(1_700_000_000_123);
        const packed = {
          bodies: Uint8Array.from(all.flatMap((body) => [...body])),
          lengths: Uint32Array.from(all, (body) => body.length),
          sentAtMs,
          sender: from,
        };
        const messages = all.map((body) => ({
          body,
          sentAtMs,
          sender: from,
          bodyMd5: new Uint8Array(16),
          traceHeader: undefined,
          attributes: [],
        }));
        expect(encodedHex((w) => encodePackedSend(w, { ...common, ...packed }, crc32))).toBe(
          encodedHex((w) => encodeSend(w, { ...common, messages }, crc32)),
        );
      }),
    );
  });
});

describe("plain records", () => {
  const record = {
    body: encodeUtf8("hello"),
    sentAtMs: wallTime(1_700_000_000_123),
    sender: "someone",
    bodyMd5: new Uint8Array(16),
    traceHeader: undefined,
    attributes: [],
  };
  const bytesOf = (change: object): Uint8Array => {
    const writer = new ByteWriter();
    encodeBodyRecord(writer, { ...record, ...change }, crc32);
    return writer.take();
  };

  it("readPlainRecord locates the fields of a plain record without decoding it", () => {
    const bytes = bytesOf({});
    const into = { sentAtMs: 0, senderEnd: 0, bodyStart: 0 };
    expect(readPlainRecord(bytes, into)).toBe(true);
    expect(into.sentAtMs).toBe(record.sentAtMs);
    const text = Buffer.from(bytes);
    expect(text.toString("utf8", PLAIN_SENDER_START, into.senderEnd)).toBe("someone");
    expect(text.toString("utf8", into.bodyStart)).toBe("hello");
  });

  it.each([
    ["digest", { bodyMd5: new Uint8Array(16).fill(1) }],
    ["trace header", { traceHeader: "t" }],
    ["message attribute", { attributes: [{ name: "a", type: "String", value: encodeUtf8("v") }] }],
    ["long sender", { sender: "s".repeat(200) }],
  ])("a record with a %s is not a plain record", (_, change) => {
    const into = { sentAtMs: 0, senderEnd: 0, bodyStart: 0 };
    expect(readPlainRecord(bytesOf(change), into)).toBe(false);
  });
});

describe("packed ids", () => {
  it("packed message ids are the bytes of the textual ids", () => {
    fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 2 ** 47 }),
        fc.integer({ min: 0, max: 9 }),
        (first, n) => {
          const key = Uint8Array.from({ length: 32 }, (_, i) => i * 7);
          const ids = messageIdRange(key, queueId(70_000), { first: sequence(first), count: n });
          const texts = Array.from({ length: n }, (_, i) =>
            messageId(key, queueId(70_000), sequence(first + i)).replaceAll("-", ""),
          );
          expect(hex(ids)).toBe(texts.join(""));
        },
      ),
    );
  });
});

describe("packed receipts", () => {
  const grant = {
    group: groupId(0),
    queueId: queueId(5),
    grantFirst: fencingToken(2 ** 40 + 5),
    grantCount: 300,
  };
  const columns = {
    count: 300,
    sequences: Float64Array.from({ length: 300 }, (_, i) => 2 ** 41 + i * 3),
    tokens: Float64Array.from({ length: 300 }, (_, i) => 2 ** 40 + 5 + i),
  };
  const run = { ...packReceipts(grant, columns), tail: grantMac(grant, mac) };

  it("packed receipts assemble into the same receipt handles", () => {
    const handles = encodeGrantReceipts(grant, columns, { mac16: run.tail });
    handles.forEach((handle, i) => {
      const part = run.parts.subarray(i * RECEIPT_PART_BYTES, (i + 1) * RECEIPT_PART_BYTES);
      const bytes = Buffer.concat([run.head, part, run.tail]);
      expect(bytes.toString("base64url")).toBe(handle);
      expect(decodeReceipt(handle, mac).ok).toBe(true);
    });
  });

  it("a packed tombstone encodes to the same bytes as a tombstone of individual leases", () => {
    expect(decodeReceiptRun(run, mac)).toEqual({ ok: true, grant });
    const common = { requestId, queueId: queueId(5) };
    const leases = Array.from({ length: 300 }, (_, i) => ({
      sequence: sequence(columns.sequences[i] ?? 0),
      token: fencingToken(columns.tokens[i] ?? 0),
    }));
    const runs = [{ grantFirst: grant.grantFirst, parts: run.parts }];
    expect(encodedHex((w) => encodePackedTombstone(w, { ...common, runs }))).toBe(
      encodedHex((w) => encodeTombstone(w, { ...common, leases })),
    );
  });

  it("packed receipts are rejected if any byte of the head or the MAC is changed", () => {
    for (const part of ["head", "tail"] as const) {
      for (let at = 0; at < run[part].length; at++) {
        const changed = run[part].slice();
        changed[at] = (changed[at] ?? 0) ^ 0x10;
        expect(decodeReceiptRun({ ...run, [part]: changed }, mac).ok).toBe(false);
      }
    }
  });

  it.each([
    ["a truncated part", new Uint8Array(7)],
    ["a token outside the grant", Uint8Array.of(1, 0, 0, 0, 0, 0, 0x2c, 1)],
    ["sequence number 0", new Uint8Array(8)],
  ])("packed receipts with %s are rejected", (_, parts) => {
    expect(decodeReceiptRun({ ...run, parts }, mac).ok).toBe(false);
  });

  it("decoding packed receipts rejects random bytes without throwing", () => {
    const bytes = fc.uint8Array({ maxLength: 40 });
    fc.assert(
      fc.property(bytes, bytes, bytes, (head, parts, tail) => {
        expect(decodeReceiptRun({ head, parts, tail }, mac).ok).toBe(false);
      }),
    );
  });
});
