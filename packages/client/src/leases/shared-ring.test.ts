/** Tests the shared ring: each record is either read completely and in order, or rejected when written. */
import { expect, test } from "vitest";
import { BATCH_ID_MAX, batchIdAfter, SharedRing } from "./shared-ring.ts";

const TIMES = { untilMs: 1_234.5, leaseMs: 30_000, blockedMaxMs: 600_000 };

/** Reads the ring in the same way as the renewal thread. */
class Reader {
  readonly #offsets: Int32Array;
  readonly #ring: Buffer;

  constructor({ memory }: SharedRing) {
    this.#offsets = new Int32Array(memory, 0, 2);
    this.#ring = Buffer.from(memory, 8);
  }

  next(): { readonly id: number; readonly texts: string; readonly times: number[] } | undefined {
    const at = Atomics.load(this.#offsets, 0);
    if (at === Atomics.load(this.#offsets, 1)) return undefined;
    const [length = 0, id = 0, ...sizes] = [0, 1, 2, 3, 4, 5].map((field) =>
      this.#ring.readInt32LE(at + field * 4),
    );
    Atomics.store(this.#offsets, 0, length === 0 ? 0 : (at + length) % this.#ring.length);
    if (length === 0) return this.next();
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    const texts = this.#ring.toString("latin1", at + 48, at + 48 + bytes);
    return { id, texts, times: [24, 32, 40].map((from) => this.#ring.readDoubleLE(at + from)) };
  }
}

/** Returns receipts whose size and content are derived from the id. */
function runOf(id: number): Readonly<Record<"head" | "parts" | "tail", Uint8Array>> {
  const pattern = Uint8Array.from({ length: 256 }, (_, at) => (id * 31 + at * 7) % 256);
  const bytes = (count: number): Uint8Array => Buffer.alloc(count, pattern);
  return { head: bytes(17), parts: bytes(8 * (1 + ((id * 7_919) % 4_000))), tail: bytes(9) };
}

test("records are read in order across many wraparounds, and none is overwritten", () => {
  const ring = new SharedRing();
  const reader = new Reader(ring);
  const expected: string[] = [];
  let rejected = 0;
  for (let id = 1; id <= 1_000; id++) {
    const run = runOf(id);
    if (ring.write(id, "orders", run, TIMES)) {
      const texts = [run.head, run.parts, run.tail].map((part) => Buffer.from(part));
      expected.push(`${id} orders${Buffer.concat(texts).toString("latin1")}`);
    } else rejected += 1;
    // The reader alternates between sleeping and catching up.
    for (let reads = id % 40 < 20 ? 0 : 2; reads > 0; reads--) {
      const record = reader.next();
      if (record === undefined) break;
      expect(record.times).toEqual([TIMES.untilMs, TIMES.leaseMs, TIMES.blockedMaxMs]);
      expect(`${record.id} ${record.texts}`).toBe(expected.shift());
    }
  }
  expect(rejected).toBeGreaterThan(0);
  expect(rejected).toBeLessThan(500);
});

test("batch ids are read correctly when they wrap around", () => {
  const ring = new SharedRing();
  const reader = new Reader(ring);
  for (let id = BATCH_ID_MAX - 1, i = 0; i < 4; i++, id = batchIdAfter(id)) {
    expect(ring.write(id, "orders", runOf(1), TIMES)).toBe(true);
    expect(reader.next()?.id).toBe(id);
  }
});
