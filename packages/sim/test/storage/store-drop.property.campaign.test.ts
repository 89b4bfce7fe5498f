/**
 * Adds and drops a data group at random, on a disk that loses power, while group 0 fills and reclaims WAL segments.
 * After every restart the data group has everything that was durable, or it is gone, and it never returns by itself.
 */
import { groupId, incarnation, logIndex, must, Prng, term } from "@kqueuey/base";
import type { GroupStore, NodeStorage } from "@kqueuey/storage";
import { ToyMachine } from "@kqueuey/storage/testing";
import { describe, expect, test } from "vitest";
import { StoreHarness } from "../harness/store-harness.ts";

const DATA_GROUP = groupId(1);
const ROUNDS = 20;

function storageOf(harness: StoreHarness): NodeStorage {
  return must(harness.storage, "a running node");
}

/** Adds the data group and writes `count` entries. Their term and the incarnation identify the round. */
function addGroup(harness: StoreHarness, round: number, count: number): void {
  const storage = storageOf(harness);
  storage.requireFormat(3);
  for (let waitedMs = 0; !storage.canAddGroup(DATA_GROUP); waitedMs += 10) {
    expect(waitedMs, "the previous drop completes").toBeLessThan(10_000);
    harness.run(10);
  }
  const added = harness.call<GroupStore>((done) => storage.addGroup(DATA_GROUP, done));
  if (!added.ok) throw new Error(added.failure.message);
  const store = added.value;
  expect(store.recovered).toMatchObject({ hardState: undefined, corruption: undefined });
  store.finishRestore(new ToyMachine());
  const own = { term: term(round), incarnation: incarnation(round) };
  const hardState = { vote: 0, commit: logIndex(0), ...own } as const;
  const entries = Array.from({ length: count }, (_, at) => ({
    index: logIndex(at + 1),
    term: own.term,
    kind: "noop" as const,
    data: new Uint8Array(0),
  }));
  expect(harness.call((done) => store.append({ hardState, entries }, done)).ok).toBe(true);
}

function writeToGroupZero(harness: StoreHarness): void {
  for (let left = harness.random.nextU32() % 12; left > 0; left--) {
    harness.append(2, { bodyBytesMax: 4_000, kills: 6 });
    harness.settle();
  }
  if (harness.random.nextU32() % 2 === 0) harness.finishCheckpoint();
}

function restart(harness: StoreHarness): void {
  harness.crash(harness.random.nextU32() % 3 === 0 ? "process" : "power");
  harness.start();
}

describe("dropping a group on a disk that loses power", () => {
  test.each([1, 2])("the group is intact or gone after each crash (seed %i)", (seed) => {
    const harness = new StoreHarness(new Prng(seed));
    const { random } = harness;
    harness.start();
    for (let round = 1; round <= ROUNDS; round++) {
      const count = 1 + (random.nextU32() % 9);
      addGroup(harness, round, count);
      writeToGroupZero(harness);
      restart(harness);
      expect(storageOf(harness).groups).toContain(DATA_GROUP);
      while (storageOf(harness).groups.includes(DATA_GROUP)) {
        expect(storageOf(harness).group(DATA_GROUP).recovered).toMatchObject({
          hardState: { incarnation: round },
          last: { index: count, term: round },
          corruption: undefined,
        });
        storageOf(harness).dropGroup(DATA_GROUP);
        harness.run(random.nextU32() % 15);
        restart(harness);
      }
      harness.run(50);
      writeToGroupZero(harness);
      restart(harness);
      expect(storageOf(harness).groups).toEqual([0]);
    }
  });
});
