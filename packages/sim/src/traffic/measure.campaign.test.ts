/** Checks that a message costs the same in a larger cluster. `npm run sim:traffic` continues up to 64 nodes. */
import { describe, expect, test } from "vitest";
import { measureMetadataWork, measureTraffic, spreadOf } from "./measure.ts";

describe("traffic of clusters with data groups", () => {
  test("a message costs the same frames, bytes and writes on 3 and 7 nodes, within 10%", () => {
    const results = [3, 7].map(measureTraffic);
    for (const name of ["frames", "bytes", "writes"] as const) {
      const counts = results.map(({ added }) => added[name]);
      expect(Math.min(...counts), name).toBeGreaterThan(0);
      expect(spreadOf(counts), name).toBeLessThanOrEqual(0.1);
    }
  }, 120_000);

  test("four times as many follow-ups cost the leader of group 0 no more work", () => {
    const [few = 0, many] = measureMetadataWork().map(({ work }) => work);
    expect(many).toBeLessThanOrEqual(few);
  }, 120_000);
});
