/** Tests the shared ring: each record is either read completely and in order, or rejected when written. */
import { expect, test } from "vitest";
import { BATCH_ID_MAX, batchIdAfter, SharedRing } from "./shared-ring.ts";

const BATCH = {
  queue: "orders",
  firstMark: 7,
  untilMs: 1_234.5,
  receivedMs: 12.5,
  leaseMs: 10_000,
  longestMs: 30_000,
  ageMaxMs: 70_000,
  blockedMaxMs: 600_000,
  concurrency: 10,
};

function textOf(receipts: object): string {
  return Object.values(receipts)
    .map((bytes: Uint8Array) => Buffer.from(bytes).toString("latin1"))
    .join();
}

/** Returns receipts whose size and content are derived from the id. */
function runOf(id: number): Readonly<Record<"head" | "parts" | "tail", Uint8Array>> {
  const pattern = Uint8Array.from({ length: 256 }, (_, at) => (id * 31 + at * 7) % 256);
  const bytes = (count: number): Uint8Array => Buffer.alloc(count, pattern);
  return { head: bytes(17), parts: bytes(8 * (1 + ((id * 7_919) % 4_000))), tail: bytes(9) };
}

test("records are read in order across many wraparounds, and none is overwritten", () => {
  const ring = new SharedRing();
  const reader = new SharedRing(ring.memory);
  const expected: string[] = [];
  let rejected = 0;
  for (let id = 1; id <= 1_000; id++) {
    const run = runOf(id);
    if (ring.write({ id, ...BATCH }, run)) expected.push(`${id} ${textOf(run)}`);
    else rejected += 1;
    // The reader alternates between sleeping and catching up.
    for (let reads = id % 40 < 20 ? 0 : 2; reads > 0; reads--) {
      const record = reader.read();
      if (record === undefined) break;
      expect(record).toMatchObject(BATCH);
      expect(`${record.id} ${textOf(record.receipts)}`).toBe(expected.shift());
    }
  }
  expect(rejected).toBeGreaterThan(0);
  expect(rejected).toBeLessThan(500);
});

test("batch ids are read correctly when they wrap around", () => {
  const ring = new SharedRing();
  const reader = new SharedRing(ring.memory);
  for (let id = BATCH_ID_MAX - 1, i = 0; i < 4; i++, id = batchIdAfter(id)) {
    expect(ring.write({ id, ...BATCH }, runOf(1))).toBe(true);
    expect(reader.read()?.id).toBe(id);
  }
});
