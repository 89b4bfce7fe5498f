/** Tests the default limits on connections and long polls. */
import { expect, test } from "vitest";
import { connectionsFor, excessConnectionsFor } from "../host/descriptors.ts";
import { defaultClientLimits } from "./client-limits.ts";

const GIB = 2 ** 30;

test.each([
  [0.5, 4, 65_536, 2_000, 10_000],
  [4, 2, 65_536, 8_192, 40_960],
  [4, 2, undefined, 2_000, 40_960],
  [24, 4, 20_000, 18_848, 163_840],
  [64, 16, 1_048_576, 50_000, 250_000],
])(
  "%d GiB of memory, %d GiB of heap and %s descriptors allow %d connections and %d polls",
  (...[memory, heap, descriptors, connectionsMax, waitingPollsMax]) => {
    const limits = { processBytes: memory * GIB, heapBytes: heap * GIB };
    expect(defaultClientLimits(limits, descriptors)).toEqual({ connectionsMax, waitingPollsMax });
  },
);

test.each([
  [200, 12],
  [1_024, 16],
  [2_500, 372],
  [65_536, 1_024],
  [undefined, 1_024],
])("%s descriptors leave room for %d connections beyond the limit", (descriptors, excess) => {
  expect(excessConnectionsFor(connectionsFor(2_000, descriptors), descriptors)).toBe(excess);
});
