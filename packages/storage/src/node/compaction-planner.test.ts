/** Tests what a node compacts while its disk space is low. */
import { expect, test } from "vitest";
import { compactSparsest } from "./compaction-planner.ts";

test.each([
  { what: "only the sparsest file is compacted", live: [300, 100, 200], steps: ["compact 1"] },
  { what: "a half live file is kept", live: [400], steps: [] },
  {
    what: "a full disk compacts a denser file",
    live: [699],
    isExhausted: true,
    steps: ["compact 0"],
  },
  { what: "a full disk keeps a file that is 7/8 live", live: [700], isExhausted: true, steps: [] },
  { what: "the WAL makes space first", live: [300], free: 299, spare: 800, steps: ["surrender"] },
  { what: "a compaction that cannot finish does not start", live: [300], free: 299, steps: [] },
])("$what", ({ live, isExhausted = false, free = 800, spare = 0, steps }) => {
  const taken: string[] = [];
  const groups = [{ compact: (ref: number) => taken.push(`compact ${ref}`) > 0 }];
  compactSparsest(
    live.map((liveBytes, ref) => ({ ref, bytes: 800, liveBytes, groups })),
    { isExhausted, compactionBytes: free },
    {
      space: () => ({
        segmentBytes: 800,
        fileBytes: 0,
        unwrittenBytes: spare,
        paddingBytes: 0,
        spareBytes: spare,
      }),
      surrenderSegment: () => taken.push("surrender"),
    },
  );
  expect(taken).toEqual(steps);
});
