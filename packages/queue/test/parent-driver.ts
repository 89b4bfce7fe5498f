/** A driver for the tests of parents. */

import { ByteWriter, clusterTime, groupId, wallTime } from "@kqueuey/base";
import { expect } from "vitest";
import {
  type ChildCounts,
  EntryBuilder,
  encodeClaimPlace,
  encodeCloseParents,
  type ParentAddress,
  type PlaceState,
  queueId,
  sequence,
} from "../src/index.ts";
import {
  checkpoint,
  entryOf,
  type PlainOutcome,
  restored,
  type UnitStore,
  WALL_AHEAD_MS,
} from "./driver.ts";
import { JobDriver, reportOf } from "./job-driver.ts";

/** The address of the message 1 in queue 1. */
export const FIRST: ParentAddress = {
  group: groupId(0),
  queueId: queueId(1),
  sequence: sequence(1),
};

/** A driver that continues from its incremental checkpoints whenever a test calls `reload`. */
export class ParentDriver extends JobDriver {
  readonly #store: UnitStore = new Map();

  /** Reports places of the message 1, or of the parent at another address, in one command. */
  report(
    state: PlaceState,
    indexes: readonly number[],
    parent: ParentAddress = FIRST,
  ): PlainOutcome {
    const command = reportOf(parent, state, indexes);
    return this.apply(entryOf(command, this.timeMs))[0] ?? {};
  }

  /** Claims a place with the fingerprint that has this number, and returns the result. */
  claim(fingerprint: number, parent: ParentAddress = FIRST): unknown {
    return this.apply(entryOf(claimOf(parent, fingerprint), this.timeMs))[0]?.["result"];
  }

  /** Claims places in the message 1 with the fingerprints from 0 to `count - 1`, in entries of up to 1,000 commands. */
  claimMany(count: number): void {
    for (let first = 0; first < count; first += 1_000) {
      const builder = new EntryBuilder();
      for (let each = first; each < Math.min(count, first + 1_000); each++)
        builder.append(claimOf(FIRST, each), 1);
      const times = {
        clusterTimeMs: clusterTime(this.timeMs),
        wallTimeMs: wallTime(this.timeMs + WALL_AHEAD_MS),
      };
      this.apply(builder.finish(times));
    }
  }

  /** Returns for each address whether a closed parent waits there now. */
  close(...parents: readonly ParentAddress[]): unknown {
    const writer = new ByteWriter();
    encodeCloseParents(writer, parents);
    return this.apply(entryOf(writer.take(), this.timeMs))[0]?.["isClosed"];
  }

  counts(): ChildCounts | undefined {
    return this.result(1)?.children;
  }

  change(change: { action: "cancel" | "retry" | "reschedule"; [more: string]: unknown }): unknown {
    return this.job({ op: "changeMessage", queue: 1, message: 1, ...change })["result"];
  }

  jobBytes(): number {
    return this.machine.jobs.memory().reduce((sum, { bytes }) => sum + bytes, 0);
  }

  reload(): void {
    checkpoint(this.machine, this.#store, { mode: "changed" });
    const machine = restored(this.#store);
    expect(machine.stateHash()).toBe(this.machine.stateHash());
    this.replace(machine);
  }
}

/** A `ParentDriver` that stays at the first feature level with claims. */
export class Level11Driver extends ParentDriver {
  protected static override readonly level: number = 11;
}

/** The fingerprints differ only in their last four bytes, so that a comparison of fewer bits would confuse them. */
function claimOf(parent: ParentAddress, number: number): Uint8Array {
  const writer = new ByteWriter();
  const fingerprint = new Uint8Array(Uint32Array.of(0xffff_ffff, number).buffer);
  encodeClaimPlace(writer, { parent, fingerprint });
  return writer.take();
}
