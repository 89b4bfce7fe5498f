/** Runs the capacity test on nodes that have a memory budget of a few MiB. */
import { expect, test } from "vitest";
import { runCapacityTest } from "./capacity-run.ts";

test.runIf(process.platform === "linux")(
  "nodes with full memory refuse sends, restart, and accept sends after a drain",
  async ({ signal }) => {
    const reasons: Record<string, string> = {};
    await runCapacityTest({
      signal,
      kinds: ["jobs"],
      batchSizeMax: 500,
      memoryMiB: 1_024,
      reportedMiB: 64,
      drainPercent: 100,
      onFull: (kind, _items, reason) => {
        reasons[kind] = reason;
      },
      onPhase: () => undefined,
    });
    expect(reasons).toEqual({
      jobs: expect.stringMatching(/^LIMIT_REACHED.*memory/),
    });
  },
);
