/** Tests segment references and `SegmentLedger`, which counts the data that is still needed in each segment file. */
import { expect, test } from "vitest";
import { bodySegmentRef, isBodySegment, SegmentLedger, segmentNumber } from "./segment-ledger.ts";

test("WAL segments and body segments with the same id have distinct references", () => {
  const last = 2 ** 32 - 1;
  for (const id of [1, 7, last]) {
    expect([isBodySegment(id), segmentNumber(id)]).toEqual([false, id]);
    const ref = bodySegmentRef(id);
    expect([ref, isBodySegment(ref), segmentNumber(ref)]).toEqual([2 ** 32 + id, true, id]);
  }
});

test("SegmentLedger lists a segment only while it holds entries with bodies", () => {
  const ledger = new SegmentLedger();
  const uses = (): unknown => [1, 2].map((ref) => [ledger.bodyEntries(ref), ledger.liveBytes(ref)]);
  ledger.add(1, 0, 0, 0);
  expect([...ledger.refs()]).toEqual([]);
  ledger.add(1, 1, 0, 0);
  ledger.add(1, 2, 70, 0);
  expect(uses()).toEqual([
    [3, 70],
    [0, 0],
  ]);
  expect([...ledger.refs()]).toEqual([1]);
  ledger.add(1, -3, -70, 0);
  expect([...ledger.refs()]).toEqual([]);
});
