/** Tests when the batcher sends full, partial and deferred batches. */
import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { ManualTime } from "../testing/manual-time.ts";
import { Batcher, type BatcherConfig, type Deferral } from "./batcher.ts";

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
  const add = (entry: string, deferral: Deferral = "brief"): void =>
    void subject.add(entry, 1, deferral);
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
  add("e", "none");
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

test.each<{ deferrals: Deferral[]; responseMs: number; waitsMs: number }>([
  { deferrals: ["adaptive"], responseMs: 1, waitsMs: 10 },
  { deferrals: ["adaptive"], responseMs: 8, waitsMs: 40 },
  { deferrals: ["adaptive"], responseMs: 60, waitsMs: 100 },
  { deferrals: ["brief"], responseMs: 8, waitsMs: 10 },
  { deferrals: ["adaptive", "brief", "adaptive"], responseMs: 8, waitsMs: 10 },
  { deferrals: new Array<Deferral>(10).fill("adaptive"), responseMs: 8, waitsMs: 8 },
])(
  "after a response in $responseMs ms, the entries $deferrals start $waitsMs ms after the previous batch",
  async ({ deferrals, responseMs, waitsMs }) => {
    const { batches, time, subject, add } = batcher({ deferMs: 10 });
    const startedMs = time.nowMs();
    add("a");
    await time.advance(responseMs);
    batches[0]?.done();
    for (const deferral of deferrals) subject.add("b", 1, deferral);
    await turn();
    while (batches.length === 1) await time.advance(1);
    expect(time.nowMs() - startedMs).toBe(waitsMs);
  },
);
