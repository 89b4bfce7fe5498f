/** Tests the memory budget for the message bodies in responses. */

import { ByteWriter, logIndex, monotonic, wallTime } from "@kqueuey/base";
import { encodeBodyRecord } from "@kqueuey/queue";
import type { BodyRef, GroupStore } from "@kqueuey/storage";
import { expect, test } from "vitest";
import { ResponseBudget } from "./response-budget.ts";

const MIB = 1_048_576;
/** The peak number of 1 MiB responses: the budget plus the reads that were in flight when it filled up. */
const PEAK_RESPONSES = 32 + 15;
type Records = readonly Uint8Array[];

/** Creates a budget over a store whose bodies have `bytes` each. Reads complete when `completeReads` is called. */
function setUp(
  bytes: number,
  fails = false,
): {
  readonly budget: ResponseBudget;
  readonly got: Records[];
  /** Whether the waiting grants have expired, and how many were dropped. */
  readonly over: { is: boolean; count: number };
  /** Returns the number of reads in flight. */
  readonly reading: () => number;
  readonly completeReads: () => void;
  receive(count: number): void;
} {
  const budget = new ResponseBudget();
  const got: Records[] = [];
  const reads: (() => void)[] = [];
  const store: Pick<GroupStore, "readBodies"> = {
    readBodies: (refs, done) => {
      reads.push(() =>
        done(
          fails
            ? { ok: false, failure: { code: "io", message: "" } }
            : { ok: true, value: refs.map(() => new Uint8Array(bytes)) },
        ),
      );
    },
  };
  const refs: BodyRef[] = [{ entry: logIndex(1), offset: 0 }];
  const read = budget.reader(store);
  const over = { is: false, count: 0 };
  const dropped = (): void => {
    over.count += 1;
  };
  return {
    budget,
    got,
    over,
    reading: () => reads.length,
    completeReads: () => {
      for (let count = 0; count < 20_000 && reads.length > 0; count++) reads.shift()?.();
    },
    receive: (count) => {
      for (let i = 0; i < count; i++) {
        const done: Parameters<typeof read>[1] = (result) => {
          if (result.ok) got.push(result.value);
        };
        read(refs, done, { isObsolete: () => over.is, dropped });
      }
    },
  };
}

test("large responses are read in order as earlier ones are released, until all are served", () => {
  const { budget, got, completeReads, receive } = setUp(MIB);
  receive(200);
  completeReads();
  expect(got.length).toBe(PEAK_RESPONSES);
  for (let i = 0; i < 200; i++) {
    budget.release(got[i] ?? []);
    completeReads();
    expect(got.length - i - 1).toBeLessThanOrEqual(PEAK_RESPONSES);
  }
  expect(got.length).toBe(200);
});

test.each([
  [32 * MIB - 1, 1],
  [32 * MIB, 0],
])("while %i bytes of responses are held, %i more reads start", (bytes, more) => {
  const { reading, completeReads, receive } = setUp(bytes);
  receive(1);
  completeReads();
  receive(1);
  expect(reading()).toBe(more);
});

test("the bodies of a receive whose leases expired while it waited for the budget are not read", () => {
  const { budget, got, over, completeReads, receive } = setUp(MIB);
  receive(60);
  completeReads();
  const count = got.length;
  over.is = true;
  for (const records of [...got]) budget.release(records);
  completeReads();
  expect([got.length, over.count]).toEqual([count, 60 - count]);
});

test("small responses never wait for the budget", () => {
  const { got, completeReads, receive } = setUp(1_000);
  receive(10_000);
  completeReads();
  expect(got.length).toBe(10_000);
});

test("an unreleased response blocks others for at most ten seconds", () => {
  const { budget, got, completeReads, receive } = setUp(40 * MIB);
  receive(17);
  completeReads();
  expect(got.length).toBe(16);
  budget.tick(monotonic(9_999));
  expect(got.length).toBe(16);
  budget.tick(monotonic(10_000));
  completeReads();
  expect(got.length).toBe(17);
});

test("a response counts against the budget only if it has at least 64 KiB", () => {
  for (const [bytes, counts] of [
    [65_535, false],
    [65_536, true],
  ] as const) {
    const { budget, got, completeReads, receive } = setUp(bytes);
    receive(1);
    completeReads();
    const [records = []] = got;
    expect(budget.holds(records)).toBe(counts);
    budget.release(records);
    expect(budget.holds(records)).toBe(false);
  }
});

test("each unreleased response is released after its own timeout", () => {
  const { budget, got, completeReads, receive } = setUp(MIB);
  budget.tick(monotonic(5_000));
  receive(1);
  completeReads();
  budget.tick(monotonic(8_000));
  receive(1);
  completeReads();
  const held = (): boolean[] => got.map((records) => budget.holds(records));
  budget.tick(monotonic(14_999));
  expect(held()).toEqual([true, true]);
  budget.tick(monotonic(15_000));
  expect(held()).toEqual([false, true]);
  budget.tick(monotonic(18_000));
  expect(held()).toEqual([false, false]);
});

test("at most sixteen reads run at once, and a failed read frees its slot", () => {
  const { got, reading, completeReads, receive } = setUp(MIB, true);
  receive(40);
  expect(reading()).toBe(16);
  completeReads();
  expect(reading()).toBe(0);
  receive(17);
  expect(reading()).toBe(16);
  expect(got.length).toBe(0);
});

test("thousands of waiting cached reads all complete once the budget is released", () => {
  const budget = new ResponseBudget();
  let bytes = 32 * MIB;
  const read = budget.reader({
    // Completes synchronously, like a cached read.
    readBodies: (refs, done) => done({ ok: true, value: refs.map(() => new Uint8Array(bytes)) }),
  });
  const got: Records[] = [];
  const receive = (): void =>
    read(
      [{ entry: logIndex(1), offset: 0 }],
      (result) => {
        if (result.ok) got.push(result.value);
      },
      { isObsolete: () => false, dropped: () => undefined },
    );
  receive();
  bytes = 10;
  for (let i = 0; i < 5_000; i++) receive();
  expect(got).toHaveLength(1);
  budget.release(got[0] ?? []);
  expect(got).toHaveLength(5_001);
});

test("a small record counts against the budget if its envelope is large", () => {
  const writer = new ByteWriter();
  const topic = { arn: "arn", subject: "", baseUrl: "", envelopeBytes: 96_000 };
  const fields = { sentAtMs: wallTime(1), sender: "", traceHeader: undefined, attributes: [] };
  encodeBodyRecord(
    writer,
    { topic, bodyMd5: new Uint8Array(16), body: new Uint8Array(16_000), ...fields },
    () => 0,
  );
  const value = [writer.take()];
  const budget = new ResponseBudget();
  const read = budget.reader({ readBodies: (_refs, done) => done({ ok: true, value }) });
  read([], () => undefined, { isObsolete: () => false, dropped: () => undefined });
  expect(budget.holds(value)).toBe(true);
});
