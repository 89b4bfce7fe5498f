/** Public API of the server package: configuration, logging, backups, and starting a node (used by `kqueuey serve`). */

export { LEVEL_MAX } from "@kqueuey/queue";
export { describeFault, type Salvage, type VerifiedQueue } from "@kqueuey/replica";
export { sqsContentOf } from "./api/sqs/protocol/message-content.ts";
export { attributesDigest, isBinary } from "./api/sqs/protocol/message-digest.ts";
export type { BackupJob, BackupOutcome, BackupReport } from "./backup/automatic/backup-process.ts";
export {
  type BackupHead,
  BackupReader,
  type CheckedBackup,
  checkBackup,
} from "./backup/backup-file.ts";
export type { BackupStore, StoredFile } from "./backup/backup-store.ts";
export { type BackupDamage, isDamaged } from "./backup/damage-scan.ts";
export {
  checkDirectory,
  lastWriteOf,
  rejectionText,
  salvageBackup,
  sumPartitions,
} from "./backup/directory-check.ts";
export { backUpOrFreeSpace } from "./backup/full-repository.ts";
export { type PruneResult, pruneBackups } from "./backup/prune.ts";
export type { BackupSummary } from "./backup/repository-format.ts";
export {
  checkRepository,
  findBackup,
  listBackups,
  readBackup,
} from "./backup/repository-reader.ts";
export { backUpTo } from "./backup/repository-writer.ts";
export { restoreBackup } from "./backup/restore.ts";
export { accessKeyChecksum, readAccessKeys } from "./config/access-keys.ts";
export { missingAuthError } from "./config/auth-choice.ts";
export { parseBackupTo, type RetentionRule, retentionRuleOf } from "./config/backup-syntax.ts";
export type { ConfigOrigin, ConfigSources, LoadedConfig } from "./config/load.ts";
export { checkSharedHost, loadConfig } from "./config/load.ts";
export { normalizeConfig } from "./config/normalize.ts";
export type { Address, PeerConfig } from "./config/parse.ts";
export { formatAddress, isLoopback } from "./config/parse.ts";
export { configToFlags, describeConfig, printConfig } from "./config/print.ts";
export type {
  AuthMode,
  ConfigField,
  ConfigKey,
  LimitsProfile,
  LogFormat,
  LogLevel,
  ServerConfig,
} from "./config/spec.ts";
export { CONFIG_FIELDS } from "./config/spec.ts";
export type { Declarations, DeclaredQueue } from "./declared/declarations.ts";
export {
  DECLARATIONS_BYTES_MAX,
  declarationsError,
  readDeclarations,
} from "./declared/declarations.ts";
export type { DeclaredTopic } from "./declared/declared-topic.ts";
export { runEdge } from "./edge/process/run-edge.ts";
export { findZoneAmbiguity } from "./host/cron/time-zone.ts";
export { nodeDigests } from "./host/digests.ts";
export { findLockHolder, lockDirectory } from "./host/directory-lock.ts";
export { LOST_AND_FOUND } from "./host/staged-directory.ts";
export { tuneV8 } from "./host/v8-tuning.ts";
export { beginFoundingCheck, hasIdentity } from "./members/founding-check.ts";
export { joinCluster, readJoinedNode } from "./members/join.ts";
export { emptyRemovedDirectory, isMarkedRemoved } from "./members/removed-marker.ts";
export type { LogFields, Logger, LogOptions, RootLogger } from "./observe/log.ts";
export { createLogger } from "./observe/log.ts";
export type { RunningServer, StartOptions } from "./server.ts";
export { startServer } from "./server.ts";
