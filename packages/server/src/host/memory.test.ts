/** Tests how the memory budget follows from the limits of the process. */
import { expect, test } from "vitest";
import { stateBudget } from "./memory.ts";

const MIB = 1_048_576;

test.each([
  { process: 1_024, heap: 560, reserved: 0, budget: [260, 260] },
  { process: 1_792, heap: 944, reserved: 768, budget: [260, 260] },
  { process: 16_384, heap: 4_144, reserved: 0, budget: [11_780, 2_948] },
])("$process MiB with $reserved MiB for edges give the budget $budget", (row) => {
  const limits = { processBytes: row.process * MIB, heapBytes: row.heap * MIB };
  const { totalBytes, heapBytes } = stateBudget(limits, row.reserved * MIB);
  expect([totalBytes / MIB, heapBytes / MIB]).toEqual(row.budget);
});
