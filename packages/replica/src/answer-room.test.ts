/** Tests the memory budget for the message bodies in responses. */
import { logIndex, monotonic } from "@kqueuey/base";
import type { BodyRef, GroupStore } from "@kqueuey/storage";
import { expect, test } from "vitest";
import { AnswerRoom } from "./answer-room.ts";

const MIB = 1_048_576;
/** The peak number of 1 MiB responses: the budget plus the reads that were in flight when it filled up. */
const MOST = 32 + 15;
type Records = readonly Uint8Array[];

/** Creates a budget over a store whose bodies have `bytes` each. Reads complete when `completeReads` is called. */
function setUp(
  bytes: number,
  fails = false,
): {
  readonly room: AnswerRoom;
  readonly got: Records[];
  /** Whether the waiting grants have expired, and how many were dropped. */
  readonly over: { is: boolean; count: number };
  /** Returns the number of reads in flight. */
  readonly reading: () => number;
  readonly answer: () => void;
  receive(count: number): void;
} {
  const room = new AnswerRoom();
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
  const read = room.reader(store);
  const over = { is: false, count: 0 };
  const dropped = (): void => {
    over.count += 1;
  };
  return {
    room,
    got,
    over,
    reading: () => reads.length,
    answer: () => {
      for (let count = 0; count < 20_000 && reads.length > 0; count++) reads.shift()?.();
    },
    receive: (count) => {
      for (let i = 0; i < count; i++) {
        const done: Parameters<typeof read>[1] = (result) => {
          if (result.ok) got.push(result.value);
        };
        read(refs, done, { isVoid: () => over.is, dropped });
      }
    },
  };
}

test("large answers are read as others are out, in their order, until all are", () => {
  const { room, got, answer, receive } = setUp(MIB);
  receive(200);
  answer();
  expect(got.length).toBe(MOST);
  for (let i = 0; i < 200; i++) {
    room.release(got[i] ?? []);
    answer();
    expect(got.length - i - 1).toBeLessThanOrEqual(MOST);
  }
  expect(got.length).toBe(200);
});

test.each([
  [32 * MIB - 1, 1],
  [32 * MIB, 0],
])("while answers of %i bytes are held %i more are read", (bytes, more) => {
  const { reading, answer, receive } = setUp(bytes);
  receive(1);
  answer();
  receive(1);
  expect(reading()).toBe(more);
});

test("bodies of a grant that is over by then are not asked for", () => {
  const { room, got, over, answer, receive } = setUp(MIB);
  receive(60);
  answer();
  const count = got.length;
  over.is = true;
  for (const records of [...got]) room.release(records);
  answer();
  expect([got.length, over.count]).toEqual([count, 60 - count]);
});

test("small answers never wait for each other", () => {
  const { got, answer, receive } = setUp(1_000);
  receive(10_000);
  answer();
  expect(got.length).toBe(10_000);
});

test("an answer that nobody releases holds the others up for some seconds", () => {
  const { room, got, answer, receive } = setUp(40 * MIB);
  receive(17);
  answer();
  expect(got.length).toBe(16);
  room.tick(monotonic(9_999));
  expect(got.length).toBe(16);
  room.tick(monotonic(10_000));
  answer();
  expect(got.length).toBe(17);
});

test("answers of 64 KiB count, smaller ones don't", () => {
  for (const [bytes, counts] of [
    [65_535, false],
    [65_536, true],
  ] as const) {
    const { room, got, answer, receive } = setUp(bytes);
    receive(1);
    answer();
    const [records = []] = got;
    expect(room.holds(records)).toBe(counts);
    room.release(records);
    expect(room.holds(records)).toBe(false);
  }
});

test("what is forgotten is let go when its own time is over, and not before", () => {
  const { room, got, answer, receive } = setUp(MIB);
  room.tick(monotonic(5_000));
  receive(1);
  answer();
  room.tick(monotonic(8_000));
  receive(1);
  answer();
  const held = (): boolean[] => got.map((records) => room.holds(records));
  room.tick(monotonic(14_999));
  expect(held()).toEqual([true, true]);
  room.tick(monotonic(15_000));
  expect(held()).toEqual([false, true]);
  room.tick(monotonic(18_000));
  expect(held()).toEqual([false, false]);
});

test("sixteen are read at a time, and those that can't be read make room for the next", () => {
  const { got, reading, answer, receive } = setUp(MIB, true);
  receive(40);
  expect(reading()).toBe(16);
  answer();
  expect(reading()).toBe(0);
  receive(17);
  expect(reading()).toBe(16);
  expect(got.length).toBe(0);
});

test("however many small answers had to wait, all are read when there is room", () => {
  const room = new AnswerRoom();
  let bytes = 32 * MIB;
  const read = room.reader({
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
      { isVoid: () => false, dropped: () => undefined },
    );
  receive();
  bytes = 10;
  for (let i = 0; i < 5_000; i++) receive();
  expect(got).toHaveLength(1);
  room.release(got[0] ?? []);
  expect(got).toHaveLength(5_001);
});
