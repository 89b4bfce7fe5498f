/** The interface through which reads and compaction have corrupt bodies repaired. See repair/body-repair.ts. */

import type { LogIndex } from "@kqueuey/base";
import type { BodyRef } from "../api/store-types.ts";

/** Repairs the corrupt bodies of one group. */
export interface Repairer {
  /** True once no more repairs are attempted. */
  readonly isStopped: boolean;
  /** Repairs as many of the entry's live bodies as possible. `offsets` are those of the bodies that the caller needs. */
  repair(index: LogIndex, done: () => void, offsets?: readonly number[]): void;
  /** Returns a repaired record that is not on disk yet. */
  heldRecord(ref: BodyRef): Uint8Array | undefined;
}
