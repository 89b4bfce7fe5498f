/** Tests how the leader batches commands into entries and tracks their callers. */
import { clusterTime, logIndex, term, wallTime } from "@kqueuey/base";
import { COMMAND as KIND, type Outcome } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { type PendingCommand, Proposals } from "./proposals.ts";

const STAMP = { clusterTimeMs: clusterTime(1), wallTimeMs: wallTime(2) };
const COMMAND = new Uint8Array(100);
const EMPTY_ENTRY_BYTES = new Proposals().bytes;

/** Creates a caller that records its result in `events`. */
function waiting(name: string, events: string[]): PendingCommand {
  return {
    settled: (outcome: Outcome) => events.push(`${name} ${outcome.kind}`),
    lost: () => events.push(`${name} lost`),
  };
}

test("a proposed entry keeps its callers in command order until it is applied", () => {
  const proposals = new Proposals();
  const [a, b] = [waiting("a", []), waiting("b", [])];
  expect(proposals.hasOpen).toBe(false);
  for (const each of [a, undefined, b]) expect(proposals.add(COMMAND, 1, each)).toBe(true);
  expect([proposals.hasOpen, proposals.bytes]).toEqual([true, EMPTY_ENTRY_BYTES + 300]);
  const closed = proposals.close(STAMP);
  expect(proposals.hasOpen).toBe(false);
  proposals.proposed(closed, logIndex(5), term(2));
  expect([proposals.inFlight, proposals.bytes]).toEqual([1, 2 * EMPTY_ENTRY_BYTES + 300]);
  expect(proposals.take(logIndex(4), term(2))).toBeUndefined();
  expect(proposals.take(logIndex(5), term(2))).toEqual([a, undefined, b]);
  expect([proposals.inFlight, proposals.bytes]).toEqual([0, EMPTY_ENTRY_BYTES]);
  expect(proposals.take(logIndex(5), term(2))).toBeUndefined();
});

test("callers are failed if their entry is replaced by another term's or rejected by Raft", () => {
  const proposals = new Proposals();
  const events: string[] = [];
  proposals.add(COMMAND, 1, waiting("a", events));
  proposals.proposed(proposals.close(STAMP), logIndex(5), term(2));
  expect(proposals.take(logIndex(5), term(3))).toBeUndefined();
  expect(events).toEqual(["a lost"]);
  proposals.add(COMMAND, 1, waiting("b", events));
  proposals.rejected(proposals.close(STAMP));
  expect(events).toEqual(["a lost", "b lost"]);
});

test("a step-down fails every caller exactly once", () => {
  const proposals = new Proposals();
  const events: string[] = [];
  proposals.add(COMMAND, 1, waiting("in the log", events));
  proposals.proposed(proposals.close(STAMP), logIndex(5), term(2));
  proposals.add(COMMAND, 1, waiting("in the open entry", events));
  proposals.loseAll();
  proposals.loseAll();
  expect(events).toEqual(["in the log lost", "in the open entry lost"]);
  expect([proposals.hasOpen, proposals.inFlight]).toEqual([false, 0]);
  expect(proposals.bytes).toBe(EMPTY_ENTRY_BYTES);
});

test("an entry is full at 256 KiB or 1,024 operations and rejects commands beyond its hard limit", () => {
  const full = 256 * 1_024 - EMPTY_ENTRY_BYTES;
  const isFullWith = (bytes: number, operations: number): boolean => {
    const proposals = new Proposals();
    expect(proposals.add(new Uint8Array(bytes), operations, undefined)).toBe(true);
    return proposals.isFull;
  };
  expect([isFullWith(full - 1, 1), isFullWith(full, 1)]).toEqual([false, true]);
  expect([isFullWith(9, 1_023), isFullWith(9, 1_024)]).toEqual([false, true]);
  const proposals = new Proposals();
  proposals.add(COMMAND, 4_096, undefined);
  expect(proposals.add(COMMAND, 1, waiting("too much", []))).toBe(false);
  expect(proposals.close(STAMP).pending).toEqual([undefined]);
});

test.each([
  ["deletions of queues", KIND.deleteQueue],
  ["changes of message groups", KIND.changeGroups],
])("an entry takes at most 128 %s", (_, kind) => {
  const proposals = new Proposals();
  const command = COMMAND.with(0, kind);
  let count = 0;
  while (proposals.add(command, 1, undefined)) count += 1;
  expect(count).toBe(128);
});

test("the limit on batches defers a command to the next entry, but never refuses the first", () => {
  const proposals = new Proposals(undefined, EMPTY_ENTRY_BYTES + 200);
  expect([1, 2, 3].map(() => proposals.add(COMMAND, 1, undefined))).toEqual([true, true, false]);
  proposals.close(STAMP);
  expect(proposals.add(new Uint8Array(300), 1, undefined)).toBe(true);
});
