/** Runs the capacity test on nodes that have a memory budget of a few MiB. */
import { expect, test } from "vitest";
import { runCapacityTest } from "./capacity-run.ts";

test.runIf(process.platform === "linux")(
  "nodes with full memory evict results, refuse sends, restart, and accept sends after a drain",
  async ({ signal }) => {
    const reasons: Record<string, string> = {};
    await runCapacityTest({
      signal,
      kinds: ["results", "jobs"],
      memoryMiB: 1_024,
      reportedMiB: 64,
      drainPercent: 100,
      onFull: (kind, _items, reason) => {
        reasons[kind] = reason;
      },
      onPhase: () => undefined,
    });
    expect(reasons).toEqual({
      results: "evicted",
      jobs: expect.stringMatching(/^LIMIT_REACHED.*memory/),
    });
  },
);
