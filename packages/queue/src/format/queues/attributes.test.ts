/** Tests the codec, the range limits and the update rules of queue attributes and text maps. */
import { ByteReader, ByteWriter, groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { queueId } from "../ids.ts";
import {
  changeAttributes,
  changeTexts,
  DEFAULT_ATTRIBUTES,
  decodeAttributes,
  decodeTexts,
  encodeAttributes,
  encodeTexts,
  type QueueAttributeChanges,
  type TextChanges,
  textsWithoutRemovals,
} from "./attributes.ts";

const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
const grouped = { deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const;

function deadLetter(id: number, maximumReceives: number): QueueAttributeChanges {
  return { deadLetter: { queueId: queueId(id), group: groupId(3), maximumReceives } };
}

/** Encodes and decodes `changes`. Returns undefined if the decoder rejects them. */
function roundTrip(changes: QueueAttributeChanges): QueueAttributeChanges | undefined {
  const writer = new ByteWriter();
  encodeAttributes(writer, changes);
  const reader = new ByteReader(writer.view());
  const read = decodeAttributes(reader);
  return reader.ok && reader.remaining === 0 ? read : undefined;
}

describe("queue attributes", () => {
  it.each<[string, QueueAttributeChanges[], QueueAttributeChanges[]]>([
    [
      "a visibility timeout",
      [{ visibilityTimeoutMs: 0 }, { visibilityTimeoutMs: 43_200_000 }],
      [{ visibilityTimeoutMs: 43_200_001 }],
    ],
    ["a delay", [{ delayMs: 0 }, { delayMs: 31_536_000_000 }], [{ delayMs: 31_536_001_000 }]],
    [
      "a retention period",
      [{ retentionMs: 1_000 }, { retentionMs: 63_072_000_000 }],
      [{ retentionMs: 999 }, { retentionMs: 63_072_001_000 }],
    ],
    [
      "a maximum message size",
      [{ maximumMessageBytes: 1 }, { maximumMessageBytes: 4_194_304 }],
      [{ maximumMessageBytes: 0 }, { maximumMessageBytes: 4_194_305 }],
    ],
    [
      "a long-poll duration",
      [{ receiveWaitMs: 0 }, { receiveWaitMs: 900_000 }],
      [{ receiveWaitMs: 900_001 }],
    ],
    [
      "a dead-letter policy",
      [deadLetter(1, 1), deadLetter(2 ** 48 - 1, 1_000), { deadLetter: undefined }],
      [deadLetter(1, 0), deadLetter(1, 1_001)],
    ],
    [
      "a fairness threshold",
      [1, 1_000_000].flatMap((inFlightMin) =>
        [1, 100].map((inFlightPercent) => ({ fairness: { inFlightMin, inFlightPercent } })),
      ),
      [
        { fairness: { inFlightMin: 0, inFlightPercent: 50 } },
        { fairness: { inFlightMin: 1_000_001, inFlightPercent: 50 } },
        { fairness: { inFlightMin: 5, inFlightPercent: 0 } },
        { fairness: { inFlightMin: 5, inFlightPercent: 101 } },
      ],
    ],
    ["a FIFO configuration", [{ fifo }, { fifo: grouped }, { fifo: grouped, delayMs: 5 }], []],
  ])("%s round-trips within its range and is rejected outside it", (_, accepted, rejected) => {
    for (const changes of accepted) expect(roundTrip(changes)).toStrictEqual(changes);
    for (const changes of rejected) expect(roundTrip(changes)).toBeUndefined();
  });

  it.each([
    ["a dead-letter policy that is both set and removed", [96, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0]],
    ["a dead-letter queue with id 0", [32, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0]],
    ["unknown bits for the queue type", [128, 5]],
  ])("decoding attributes fails on %s", (_, bytes) => {
    const reader = new ByteReader(Uint8Array.from(bytes));
    decodeAttributes(reader);
    expect(reader.ok).toBe(false);
  });

  it("changeAttributes applies changes but preserves the queue type", () => {
    const standard = { ...DEFAULT_ATTRIBUTES, delayMs: 5 };
    const fairness = { inFlightMin: 5, inFlightPercent: 20 };
    expect(changeAttributes(standard, { fifo, fairness, retentionMs: 9_000 })).toEqual({
      ...standard,
      fairness,
      retentionMs: 9_000,
    });
    const ordered = { ...DEFAULT_ATTRIBUTES, fifo: grouped };
    expect(changeAttributes(ordered, { fifo, fairness })).toEqual({
      ...ordered,
      fifo: { ...grouped, contentBasedDeduplication: false },
    });
    expect(changeAttributes(ordered, { delayMs: 9, fairness })).toEqual({ ...ordered, delayMs: 9 });
  });
});

describe("text maps", () => {
  const many = (count: number): Map<string, string> =>
    new Map(Array.from({ length: count }, (_, i) => [`${i}`, "x"]));
  /** Builds a map of the given size. Each entry counts seven bytes in addition to its name and value. */
  const ofSize = (bytes: number): Map<string, string> =>
    new Map([["ü", "x".repeat(bytes - 2 - 7)]]);

  function readTexts(texts: TextChanges): Map<string, string | undefined> | undefined {
    const writer = new ByteWriter();
    encodeTexts(writer, texts);
    const reader = new ByteReader(writer.view());
    const read = decodeTexts(reader);
    return reader.ok && reader.remaining === 0 ? read : undefined;
  }

  it("changeTexts sets and removes entries, up to 64 entries and 24 KiB", () => {
    const texts = new Map([
      ["a", "1"],
      ["b", "2"],
    ]);
    const changes = new Map([
      ["a", undefined],
      ["c", "3"],
    ]);
    expect([...(changeTexts(texts, changes) ?? [])]).toEqual([
      ["b", "2"],
      ["c", "3"],
    ]);
    expect(changeTexts(many(64), new Map())?.size).toBe(64);
    expect(changeTexts(many(64), new Map([["more", ""]]))).toBeUndefined();
    expect(changeTexts(ofSize(24_576), new Map())?.size).toBe(1);
    expect(changeTexts(ofSize(24_577), new Map())).toBeUndefined();
    expect(changeTexts(many(2), ofSize(24_576 - 18))?.size).toBe(3);
    expect(changeTexts(many(2), ofSize(24_576 - 17))).toBeUndefined();
  });

  it("a text map round-trips up to 64 entries and 24 KiB, and is rejected beyond that", () => {
    const changes = new Map([
      ["a", undefined],
      ["c", "3"],
    ]);
    expect(readTexts(changes)).toEqual(changes);
    expect(readTexts(many(64))?.size).toBe(64);
    expect(readTexts(many(65))).toBeUndefined();
    // The six other bytes: the name's length, the name, the presence flag and three for the value's length.
    expect(readTexts(new Map([["a", "x".repeat(24_576 - 6)]]))?.size).toBe(1);
    expect(readTexts(new Map([["a", "x".repeat(24_576 - 5)]]))).toBeUndefined();
  });

  it.each([
    ["a duplicate name", [2, 0, 1, 97, 0, 1, 97, 0]],
    ["a presence flag other than 0 or 1", [1, 0, 1, 97, 2]],
  ])("decoding a text map fails on %s", (_, bytes) => {
    const reader = new ByteReader(Uint8Array.from(bytes));
    decodeTexts(reader);
    expect(reader.ok).toBe(false);
  });

  it("textsWithoutRemovals rejects a map that contains a removal", () => {
    expect(textsWithoutRemovals(many(2))).toEqual(many(2));
    expect(textsWithoutRemovals(new Map([["a", undefined]]))).toBeUndefined();
  });
});
