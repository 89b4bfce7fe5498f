/**
 * Corrupts files on a simulated disk as the fuzz input directs: flipped bits, overwritten or zeroed ranges, truncation,
 * deletion and misdirected writes.
 */
import type { SimulatedDisk } from "../../../packages/sim/src/disk/disk.ts";
import type { Decisions } from "./decisions.ts";

/** Describes one corruption of one file. */
export interface Corruption {
  readonly path: string;
  /** Whether the corruption changed only a few bytes within one block. */
  readonly small: boolean;
}

const KINDS = 8;
const BLOCK_BYTES = 4_096;
const SMALL_BYTES_MAX = 64;

/** Applies the next corruption that `decisions` describes to one of `paths`. */
export function corruptNext(
  disk: SimulatedDisk,
  paths: readonly string[],
  decisions: Decisions,
): Corruption | undefined {
  const path = decisions.pick(paths);
  if (path === undefined) return undefined;
  const kind = decisions.below(KINDS);
  const { length } = disk.contents(path);
  if (length === 0) return undefined;
  switch (kind) {
    case 0:
    case 1:
      disk.flipBit(path, decisions.below(length), decisions.below(8));
      return { path, small: true };
    case 2:
    case 3: {
      const at = decisions.below(length);
      const bytesLeftInBlock = BLOCK_BYTES - (at % BLOCK_BYTES);
      const bytes = decisions.take(
        Math.min(bytesLeftInBlock, 1 + decisions.below(SMALL_BYTES_MAX)),
      );
      disk.overwrite(path, at, bytes);
      return { path, small: true };
    }
    case 4:
      disk.cutFile(path, decisions.below(length));
      return { path, small: false };
    case 5:
      disk.loseFile(path);
      return { path, small: false };
    case 6: {
      // A misdirected write: a block of this or another file lands at the wrong offset.
      const from = disk.contents(decisions.pick(paths) ?? path);
      const block = blockAt(from, decisions.below(Math.ceil(from.length / BLOCK_BYTES)));
      disk.overwrite(path, decisions.below(Math.ceil(length / BLOCK_BYTES)) * BLOCK_BYTES, block);
      return { path, small: false };
    }
    default: {
      const at = decisions.below(length);
      disk.overwrite(path, at, new Uint8Array(decisions.word() % (2 * BLOCK_BYTES)));
      return { path, small: false };
    }
  }
}

function blockAt(bytes: Uint8Array, block: number): Uint8Array {
  return bytes.slice(block * BLOCK_BYTES, (block + 1) * BLOCK_BYTES);
}
