/** Measures the data disk once, before the engine opens it. */
import type { DiskResult, SyncMode } from "@kqueuey/storage";
import type { ServerConfig } from "../config/spec.ts";
import { configInvalid } from "../config/startup-errors.ts";
import type { NodeDisk } from "../host/disk.ts";
import { measureSyncMode, type SyncMeasurement } from "../host/sync-mode.ts";
import { type Conditions, DISK_FULL } from "../observe/conditions.ts";
import type { Logger } from "../observe/log.ts";

/** Dependencies of `measureDisk`. */
export interface DiskMeasurementDeps {
  readonly disk: NodeDisk;
  readonly conditions: Conditions;
  readonly logger: Logger;
}

/** Chooses the faster sync mode, and warns if the disk is too slow for the election timeout. */
export async function measureDisk(
  config: ServerConfig,
  { disk, conditions, logger }: DiskMeasurementDeps,
): Promise<SyncMode> {
  const ports = { disk, monotonicMs: () => performance.now() };
  const result = await new Promise<DiskResult<SyncMeasurement>>((resolve) => {
    measureSyncMode(ports, process.platform, resolve);
  });
  if (!result.ok && result.error.code === "no-space") {
    // The disk is too full to measure. Either mode works until consumers drain the queues and free some space.
    conditions.set("disk.full", true, DISK_FULL);
    return process.platform === "linux" ? "dsync" : "fdatasync";
  }
  if (!result.ok)
    throw configInvalid(`the storage directory cannot be used: ${result.error.message}`);
  const { mode, rounds } = result.value;
  const slowestMs = Number((rounds[mode]?.slowestMs ?? 0).toFixed(3));
  const medianMs = Number((rounds[mode]?.medianMs ?? 0).toFixed(3));
  logger.info("disk.measured", { mode, medianMs, slowestMs });
  if (slowestMs * 5 <= config.electionTimeoutMs) return mode;
  const advice = "raise --election-timeout-ms, or slow disk writes may cause leader elections";
  logger.warn("disk.slow", { slowestMs, advice });
  return mode;
}
