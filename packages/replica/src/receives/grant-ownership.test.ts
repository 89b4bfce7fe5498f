/**
 * Tests when the leader allows a grant (the leases that one receive created) to be undone after its response could not
 * be delivered.
 */
import { fencingToken, type GrantOfRequest, queueId, sequence } from "@kqueuey/queue";
import { beforeEach, describe, expect, test } from "vitest";
import { creationOf, ManualLog, sendOf } from "../testing/manual-log.ts";
import { GrantOwnership } from "./grant-ownership.ts";

const QUEUE = queueId(1);
const grantOf = (first: number, count: number): GrantOfRequest => ({
  first: fencingToken(first),
  count,
});

describe("GrantOwnership", () => {
  let log = new ManualLog();
  let ownership = new GrantOwnership();
  /** Returns true if the lease of message `n` may be undone. In these tests its token is also `n`. */
  const mayUndo = (n: number, leaderSince = 0, queue = QUEUE): boolean => {
    const lease = { sequence: sequence(n), token: fencingToken(n) };
    return ownership.mayUndo(queue, lease, { machine: log.machine, leaderSince });
  };

  beforeEach(() => {
    log = new ManualLog();
    ownership = new GrantOwnership();
    log.write(creationOf(QUEUE, "orders"), sendOf(QUEUE, ["a", "b", "c", "d", "e"]));
    expect([...log.receive(QUEUE, 4).tokens]).toEqual([1, 2, 3, 4]);
  });

  test("a lease can be undone when this leader granted it and no retry received it", () => {
    expect(mayUndo(1)).toBe(true);
    expect(mayUndo(1, 1_000)).toBe(true);
    expect(mayUndo(1, 1_001), "another leader granted it").toBe(false);
    expect(mayUndo(5), "the message is not leased").toBe(false);
    expect(mayUndo(1, 0, queueId(2)), "the queue does not exist").toBe(false);
  });

  test("a lease that a retry received cannot be undone, while adjacent leases can", () => {
    ownership.share(QUEUE, grantOf(2, 2), log.machine);
    ownership.share(queueId(2), grantOf(1, 4), log.machine);
    expect([1, 2, 3, 4].map((n) => mayUndo(n))).toEqual([true, false, false, true]);
    ownership.share(QUEUE, grantOf(4, 1), log.machine);
    expect([1, 2, 3, 4].map((n) => mayUndo(n))).toEqual([true, false, false, false]);
  });

  test("no earlier lease can be undone after the record of retried grants overflows", () => {
    for (let i = 0; i < 10_000; i++) ownership.share(QUEUE, grantOf(100 + i, 1), log.machine);
    expect(mayUndo(1)).toBe(true);
    ownership.share(QUEUE, grantOf(2, 1), log.machine);
    expect(mayUndo(1)).toBe(false);
    log.nowMs += 1;
    log.receive(QUEUE, 1);
    ownership.share(QUEUE, grantOf(3, 1), log.machine);
    expect(mayUndo(5)).toBe(true);
  });

  test("a lookup examines only a logarithmic number of retried grants", () => {
    let reads = 0;
    const watched = (first: number): GrantOfRequest => ({
      get first() {
        reads += 1;
        return fencingToken(first);
      },
      count: 2,
    });
    // Insert them out of order.
    for (let at = 0; at < 5_000; at++) {
      const first = 10 + ((at * 7) % 5_000) * 3;
      ownership.share(QUEUE, watched(first), log.machine);
    }
    ownership.share(QUEUE, watched(3), log.machine);
    const forAll = reads;
    expect([1, 2, 3, 4].map((n) => mayUndo(n))).toEqual([true, true, false, false]);
    expect([forAll / 5_000 < 50, (reads - forAll) / 4 < 50]).toEqual([true, true]);
  });

  test("repeated retries of one grant do not overflow the record", () => {
    for (let i = 0; i < 10_001; i++) ownership.share(QUEUE, grantOf(2, 1), log.machine);
    expect([mayUndo(1), mayUndo(2)]).toEqual([true, false]);
  });
});
