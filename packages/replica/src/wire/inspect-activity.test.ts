/** Tests the positional form of the activity and the history of queue statistics. */
import { ByteReader, ByteWriter, toHex } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { ACTIVE_LIMITS, type InspectResult } from "../api/inspect-query.ts";
import { INSPECT_QUERY, POSITIONAL_RESULT } from "./inspect.ts";
import { decodeRequest, encodeRequest } from "./request.ts";

const COUNTS = { available: 1, inFlight: 2, delayed: 3, sent: 4, received: 5, deleted: 6 };
const PLAIN = {
  kind: "stats",
  queues: [],
  found: 0,
  total: { oldestSecond: 7, waiting: 8, ...COUNTS },
  queueCount: 0,
} as const;
const ACTIVE: InspectResult = {
  activity: {
    queues: [undefined, ...ACTIVE_LIMITS].map((limit, at) => ({
      id: queueId(at + 1),
      failed: 1_500,
      workers: 3,
      limit,
    })),
    failed: 6_000,
    workers: 12,
    partitions: [{ parent: queueId(9), workers: 2, waiting: 1 }],
  },
  ...PLAIN,
};
const HISTORY: InspectResult = {
  kind: "history",
  ageMs: 12_345,
  samples: [{ oldestMs: 2 ** 33, failed: 9, ...COUNTS }],
};
const OVERVIEW: InspectResult = {
  overview: {
    failing: [
      { id: queueId(1), failures: 2, deliveries: 3 },
      { id: queueId(2), failures: 0, deliveries: 4, expiries: 5 },
      { id: queueId(3), failures: 6, deliveries: 7, expiries: 8 },
    ],
    ownerTotal: PLAIN.total,
  },
  ...PLAIN,
};
const WORKERS: InspectResult = {
  kind: "workers",
  workers: [{ name: "a", lastSeenAgoMs: 2, isBusy: true }],
  hasMore: false,
};

function bytesOf(result: InspectResult): Uint8Array {
  const writer = new ByteWriter();
  POSITIONAL_RESULT.write(writer, result);
  return writer.take();
}

test.each([ACTIVE, HISTORY, OVERVIEW, WORKERS])(
  "a $kind result is decoded, and no prefix of it is",
  (result) => {
    const bytes = bytesOf(result);
    expect(POSITIONAL_RESULT.read(new ByteReader(bytes))).toEqual(result);
    for (let length = 1; length < bytes.length; length++) {
      const reader = new ByteReader(bytes.subarray(0, length));
      expect(POSITIONAL_RESULT.read(reader) !== undefined && reader.ok).toBe(false);
    }
  },
);

test("the activity precedes the unchanged bytes of the statistics", () => {
  const plain = bytesOf(PLAIN);
  expect(plain[0]).toBe(3);
  expect(bytesOf(ACTIVE).slice(-plain.length)).toEqual(plain);
});

test.each([0, queueId(7)] as const)("a history query for queue %d is decoded", (id) => {
  const query = { kind: "history", queueId: id } as const;
  const writer = new ByteWriter();
  INSPECT_QUERY.write(writer, query);
  expect(INSPECT_QUERY.read(new ByteReader(writer.take()))).toEqual(query);
});

test.each([
  ["01000000", { extraPolls: 1 }],
  ["0100016101", { workers: [{ text: "a", isName: true }] }],
  ["010001610001000000", { workers: [{ text: "a", isName: false }], extraPolls: 1 }],
])("a watch that ends with %s has the fields %j", (end, fields) => {
  const watch = { kind: "watch", queueId: queueId(1), waitMs: 2, polls: 3, ...fields } as const;
  const bytes = encodeRequest(watch);
  expect(toHex(bytes)).toBe(`140100000000000200000003000000${end}`);
  expect(decodeRequest(bytes)).toEqual(watch);
});
