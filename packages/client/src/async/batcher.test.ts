/** Tests when the batcher sends full, partial and deferred batches. */
import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { ManualTime } from "../testing/manual-time.ts";
import { Batcher, type BatcherConfig } from "./batcher.ts";

const CONFIG: BatcherConfig = {
  maxEntries: 100,
  maxBytes: 1_000,
  lingerMs: 2,
  maxInFlight: 4,
  maxPendingBytes: 10_000,
};

/** Creates a batcher on a manual clock and records the batches that it starts. */
function batcher(changes: Partial<BatcherConfig> = {}) {
  const batches: { readonly entries: readonly string[]; readonly done: () => void }[] = [];
  const time = new ManualTime();
  const subject = new Batcher<string>(time, { ...CONFIG, ...changes }, (entries, done) => {
    batches.push({ entries, done });
  });
  return {
    batches,
    time,
    subject,
    sent: () => batches.map(({ entries }) => entries.join("")),
    add: (entry: string) => subject.add(entry, 1),
  };
}

test("entries that are added right after a batch completes join the entries that were already waiting", async () => {
  const { batches, add } = batcher();
  add("a1");
  add("b1");
  await turn();
  add("c1");
  await turn();
  expect(batches.map(({ entries }) => entries)).toEqual([["a1", "b1"]]);
  // The callers resume a few microtasks after the batch completes.
  batches[0]?.done();
  for (const next of ["a2", "b2"]) {
    void Promise.resolve()
      .then(() => undefined)
      .then(() => add(next));
  }
  await turn();
  expect(batches.map(({ entries }) => entries)).toEqual([
    ["a1", "b1"],
    ["c1", "a2", "b2"],
  ]);
});

test("sparse entries are sent immediately, and entries that arrive together share a batch", async () => {
  const { time, sent, add } = batcher();
  for (const entry of ["a", "b", "c"]) {
    add(entry);
    await turn();
  }
  expect(sent()).toEqual(["a", "b", "c"]);
  for (const entry of ["d", "e"]) add(entry);
  await turn();
  add("f");
  await turn();
  expect(sent()).toEqual(["a", "b", "c", "de"]);
  await time.advance(2);
  expect(sent()).toEqual(["a", "b", "c", "de"]);
});

test("deferrable entries wait for others, unless an urgent entry arrives or the batcher is flushed", async () => {
  const { batches, time, subject, sent } = batcher({ deferMs: 10 });
  const add = (entry: string, isDeferrable = true): void =>
    void subject.add(entry, 1, isDeferrable);
  add("a");
  await turn();
  batches[0]?.done();
  for (const entry of ["b", "c"]) {
    add(entry);
    await time.advance(4);
  }
  expect(sent()).toEqual(["a"]);
  await time.advance(2);
  batches[1]?.done();
  add("d");
  await turn();
  expect(sent()).toEqual(["a", "bc"]);
  add("e", false);
  await turn();
  expect(sent()).toEqual(["a", "bc", "de"]);
  add("f");
  subject.flush();
  expect(sent()).toEqual(["a", "bc", "de", "f"]);
  for (const entry of "0123456789") add(entry);
  batches[2]?.done();
  batches[3]?.done();
  await turn();
  expect(sent().at(-1)).toBe("0123456789");
});
