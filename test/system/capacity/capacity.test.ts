/** Runs the capacity test on nodes whose small heap gives them a small memory budget. */
import { expect, test } from "vitest";
import { runCapacityTest } from "./capacity-run.ts";

test.runIf(process.platform === "linux")(
  "nodes with full memory evict results, refuse sends, restart, and accept sends after a drain",
  async () => {
    const reasons: Record<string, string> = {};
    await runCapacityTest({
      kinds: ["results", "jobs"],
      memoryMiB: 1_024,
      heapMiB: 96,
      drainPercent: 50,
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
