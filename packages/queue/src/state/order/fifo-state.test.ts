/** Tests the checkpoint units and the memory accounting of `FifoState`. */

import { groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { HeaderUnit } from "../../views/checkpoints/header-unit.ts";
import { Core } from "../core.ts";
import { FifoState } from "./fifo-state.ts";

const KEY = new Uint32Array([1, 2, 3, 4]);

describe("FifoState", () => {
  it("the groups, deduplication log and attempt log are checkpointed, measured and dropped together", () => {
    const core = new Core(groupId(0));
    const fifo = new FifoState(core, 1);
    /** Takes an incremental checkpoint and returns the numbers of written and removed units. */
    const checkpoint = (): number[] => {
      core.units.begin(undefined, new HeaderUnit(core));
      const { units, removed } = core.units.next(Number.POSITIVE_INFINITY);
      core.units.end(true);
      return [units.length, removed.length];
    };
    const before = fifo.bytes;
    fifo.groups.open(KEY);
    const { bytes } = fifo.groups;
    fifo.deduplications.record(KEY, 1, new Uint8Array(6));
    fifo.attempts.record(KEY, 1, new Uint8Array(10));
    expect([...fifo.units()].length).toBe(3);
    expect(checkpoint()).toEqual([4, 0]);
    // Each of the three starts with an index of 64 slots. The records include their keys and times.
    expect(before).toBe(3 * 512);
    expect(fifo.bytes).toBe(bytes + 2 * 512 + 30 + 34);
    fifo.drop();
    expect(checkpoint()).toEqual([1, 3]);
  });
});
