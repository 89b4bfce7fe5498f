/** Default values and validation of the WAL's configuration. */
import { assert } from "@kqueuey/base";
import { BLOCK_BYTES } from "./format.ts";
import type { WalConfig } from "./types.ts";

const MIB = 1024 * 1024;

const DEFAULTS: WalConfig = {
  directory: "wal",
  segmentBytes: 64 * MIB,
  aheadSegments: 3,
  preallocateAfter: 0.25,
  spareSegments: 2,
  groupBytesMax: 4 * MIB,
  queuedBytesMax: 64 * MIB,
  idleMs: 50,
  spaceRetryMs: 1_000,
  syncMode: "dsync",
  openFilesMax: 64,
};

/** Fills in the defaults. Throws on invalid values, which the server's configuration parser should have rejected. */
export function walConfig(config: Partial<WalConfig>): WalConfig {
  const full = { ...DEFAULTS, ...config };
  const { segmentBytes } = full;
  assert(segmentBytes % BLOCK_BYTES === 0, "segmentBytes must be a multiple of 4 KiB");
  assert(
    segmentBytes >= MIB / 16 && segmentBytes <= MIB * 1024,
    "segmentBytes must be 64 KiB to 1 GiB",
  );
  assert(
    full.aheadSegments >= 1 && full.spareSegments >= 0,
    "aheadSegments must be at least 1 and spareSegments at least 0",
  );
  assert(
    full.groupBytesMax > 0 && full.queuedBytesMax > 0,
    "groupBytesMax and queuedBytesMax must be positive",
  );
  assert(full.openFilesMax >= 1, "openFilesMax must be at least 1");
  return full;
}

/** The maximum size of one entry's data. */
export function entryBytesMax(config: WalConfig): number {
  return config.segmentBytes / 2;
}
