/** Connects the scheduler of automatic backups to a node's engine and to the backup process. */
import type { NodeEngine } from "@kqueuey/replica";
import { type BackupJob, runBackupProcess } from "../backup/automatic/backup-process.ts";
import { BackupScheduler, type BackupSchedulerDeps } from "../backup/automatic/backup-scheduler.ts";
import { openLiveBackup } from "../backup/live-backup.ts";
import { clusterIdentity } from "../broker/settings/cluster-identity.ts";
import { lastBackup } from "../broker/settings/last-backup.ts";
import { retentionRuleOf } from "../config/backup-syntax.ts";
import type { ServerConfig } from "../config/spec.ts";
import { configInvalid } from "../config/startup-errors.ts";
import { inheritedFlags } from "../edge/node/edge-process.ts";
import { nodeClock } from "../host/clock.ts";
import { memoryLimits } from "../host/memory.ts";
import { parseBackupPriority } from "../host/node-info.ts";
import { EDGE_BYTES } from "../observe/metrics/memory-budget.ts";

/** The part of the memory limit that may be in use during a backup. The rest covers growth between two measurements. */
const MEMORY_PART_MAX = 0.9;

/** Dependencies of `createBackupScheduler`. */
export interface AutomaticBackupDeps
  extends Pick<BackupSchedulerDeps, "settings" | "conditions" | "logger" | "isReady"> {
  readonly engine: NodeEngine;
  readonly program: string | undefined;
  readonly edgeCount: number;
}

/** Returns undefined if the configuration has no `backupTo`. */
export function createBackupScheduler(
  config: ServerConfig,
  { engine, program, edgeCount, ...deps }: AutomaticBackupDeps,
): BackupScheduler | undefined {
  const { backupTo: location, clusterId, nodeId, storageDirectory } = config;
  if (location === undefined) return undefined;
  const retain = retentionRuleOf(config.backupRetain);
  if (program === undefined || retain === undefined)
    throw configInvalid("backupTo requires kqueuey serve and a valid backupRetain");
  const job = { location, retain, clusterId, nodeId, storageDirectory };
  const { processBytes } = memoryLimits();
  // An explicit number of edges may reserve more memory than there is, although they rarely use it.
  const bytesMax =
    MEMORY_PART_MAX * processBytes - Math.min(edgeCount * EDGE_BYTES, processBytes / 2);
  const processDeps = {
    command: [...inheritedFlags(), program],
    spareBytes: () => bytesMax - process.memoryUsage.rss(),
    openBackup: () => openLiveBackup(engine),
  };
  const run = (task: BackupJob["task"], recordedAtMs: number | undefined, signal: AbortSignal) =>
    runBackupProcess(
      { ...job, task, recordedAtMs, identity: clusterIdentity(deps.settings) },
      { ...processDeps, signal },
    );
  return new BackupScheduler(
    { nodeId, location, intervalMs: config.backupIntervalMs },
    {
      ...deps,
      clock: nodeClock,
      isReady: () => deps.isReady() && clusterIdentity(deps.settings) !== undefined,
      peers: () =>
        engine
          .peerReports(nodeClock.monotonicMs())
          .filter(({ id, healthy }) => healthy && id !== nodeId)
          .map(({ id, nodeInfo }) => ({ id, priority: parseBackupPriority(nodeInfo) })),
      takeBackup: (signal) => {
        const last = lastBackup(deps.settings);
        return run("take", last?.place === location ? last.madeAtMs : undefined, signal);
      },
      findBackup: (madeAtMs, signal) => run("find", madeAtMs, signal),
    },
  );
}
