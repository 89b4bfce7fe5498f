/** Tests when the leader serves or fails its pending linearizable reads. */
import { logIndex } from "@kqueuey/base";
import { expect, test } from "vitest";
import { PendingReads } from "./pending-reads.ts";

function bench(): {
  readonly reads: PendingReads;
  readonly events: string[];
  add(name: string): number;
} {
  const reads = new PendingReads();
  const events: string[] = [];
  const add = (name: string): number =>
    reads.add({
      serve: () => events.push(`${name} served`),
      lost: () => events.push(`${name} lost`),
    });
  return { reads, events, add };
}

test("a read is served once it is confirmed and its index is applied", () => {
  const { reads, events, add } = bench();
  const [a, b, c] = [add("a"), add("b"), add("c")];
  reads.confirmed(a, logIndex(5));
  reads.confirmed(c, logIndex(5));
  reads.confirmed(b, logIndex(7));
  reads.serveUpTo(logIndex(4));
  expect(events).toEqual([]);
  reads.serveUpTo(logIndex(5));
  expect(events).toEqual(["a served", "c served"]);
  reads.confirmed(a, logIndex(5));
  reads.serveUpTo(logIndex(9));
  expect(events).toEqual(["a served", "c served", "b served"]);
});

test("a step-down fails every pending read exactly once", () => {
  const { reads, events, add } = bench();
  const [requested, confirmed, removed] = [add("requested"), add("confirmed"), add("removed")];
  reads.confirmed(confirmed, logIndex(5));
  reads.remove(removed);
  reads.loseAll();
  reads.loseAll();
  reads.confirmed(requested, logIndex(5));
  reads.serveUpTo(logIndex(9));
  expect(events).toEqual(["requested lost", "confirmed lost"]);
});

test("a read that is confirmed while others are being served is served in the same call", () => {
  const { reads, events, add } = bench();
  const late = add("late");
  const first = reads.add({
    serve: () => reads.confirmed(late, logIndex(5)),
    lost: () => events.push("lost"),
  });
  reads.confirmed(first, logIndex(5));
  reads.serveUpTo(logIndex(5));
  expect(events).toEqual(["late served"]);
});
