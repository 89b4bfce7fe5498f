import { fencingToken, type GrantOfRequest, queueId, sequence } from "@kqueuey/queue";
import { beforeEach, describe, expect, test } from "vitest";
import { HandOvers } from "./hand-overs.ts";
import { creationOf, HandLog, sendOf } from "./testing/hand-log.ts";

const QUEUE = queueId(1);
const grantOf = (first: number, count: number): GrantOfRequest => ({
  first: fencingToken(first),
  count,
});

describe("a lease that a node gives back", () => {
  let log = new HandLog();
  let handOvers = new HandOvers();
  /** Whether the lease of the n-th message, from 1, may end; its token is the same number here. */
  const mayEnd = (n: number, ledSince = 0, queue = QUEUE): boolean => {
    const lease = { sequence: sequence(n), token: fencingToken(n) };
    return handOvers.mayEnd(queue, lease, { machine: log.machine, ledSince });
  };

  beforeEach(() => {
    log = new HandLog();
    handOvers = new HandOvers();
    log.write(creationOf(QUEUE, "orders"), sendOf(QUEUE, ["a", "b", "c", "d", "e"]));
    expect([...log.receive(QUEUE, 4).tokens]).toEqual([1, 2, 3, 4]);
  });

  test("ends when this leader made it, and nobody else was answered with it", () => {
    expect(mayEnd(1)).toBe(true);
    expect(mayEnd(1, 1_000)).toBe(true);
    expect(mayEnd(1, 1_001), "another leader made it").toBe(false);
    expect(mayEnd(5), "nobody has it").toBe(false);
    expect(mayEnd(1, 0, queueId(2)), "the queue is gone").toBe(false);
  });

  test("lasts when another try was answered with it, as those beside it do not", () => {
    handOvers.share(QUEUE, grantOf(2, 2), log.machine);
    handOvers.share(queueId(2), grantOf(1, 4), log.machine);
    expect([1, 2, 3, 4].map((n) => mayEnd(n))).toEqual([true, false, false, true]);
    handOvers.share(QUEUE, grantOf(4, 1), log.machine);
    expect([1, 2, 3, 4].map((n) => mayEnd(n))).toEqual([true, false, false, false]);
    handOvers.clear();
    expect([1, 2, 3, 4].map((n) => mayEnd(n))).toEqual([true, true, true, true]);
  });

  test("lasts when it was made before so many were shared that they could not be remembered", () => {
    handOvers.share(QUEUE, grantOf(100, 1), log.machine);
    handOvers.clear(); // Records from an earlier term do not count toward the limit.
    for (let i = 0; i < 10_000; i++) handOvers.share(QUEUE, grantOf(100 + i, 1), log.machine);
    expect(mayEnd(1)).toBe(true);
    handOvers.share(QUEUE, grantOf(2, 1), log.machine);
    expect(mayEnd(1)).toBe(false);
    log.nowMs += 1;
    log.receive(QUEUE, 1);
    handOvers.share(QUEUE, grantOf(3, 1), log.machine);
    expect(mayEnd(5)).toBe(true);
    handOvers.clear();
    expect(mayEnd(1)).toBe(true);
  });

  test("is looked for among few of those that are shared, however many there are", () => {
    let looks = 0;
    const watched = (first: number): GrantOfRequest => ({
      get first() {
        looks += 1;
        return fencingToken(first);
      },
      count: 2,
    });
    // They come in any order.
    for (let at = 0; at < 5_000; at++) {
      const first = 10 + ((at * 7) % 5_000) * 3;
      handOvers.share(QUEUE, watched(first), log.machine);
    }
    handOvers.share(QUEUE, watched(3), log.machine);
    const forAll = looks;
    expect([1, 2, 3, 4].map((n) => mayEnd(n))).toEqual([true, true, false, false]);
    expect([forAll / 5_000 < 50, (looks - forAll) / 4 < 50]).toEqual([true, true]);
  });

  test("may end however often another one is asked for again", () => {
    for (let i = 0; i < 10_001; i++) handOvers.share(QUEUE, grantOf(2, 1), log.machine);
    expect([mayEnd(1), mayEnd(2)]).toEqual([true, false]);
  });
});
