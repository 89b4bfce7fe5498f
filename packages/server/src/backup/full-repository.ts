/** Recovers from a full backup repository, which the prune that follows each successful backup can never do. */
import { errorMessage, KQueueyError } from "@kqueuey/contract";
import type { RetentionRule } from "../config/backup-syntax.ts";
import { type BackupStore, isStoreError } from "./backup-store.ts";
import { pruneForSpace } from "./prune.ts";
import type { BackupSummary } from "./repository-format.ts";
import { type BackupPlan, backUpTo } from "./repository-writer.ts";

/** Like `backUpTo`, but prunes the repository if it is full. With `canRetry`, it then takes the backup once more. */
export async function backUpOrFreeSpace(
  store: BackupStore,
  plan: BackupPlan & { readonly retain: RetentionRule | undefined; readonly canRetry: boolean },
): Promise<BackupSummary> {
  // The files that the failed attempt leaves behind are pruned too, but do not count as freed space.
  const bytesBefore = await storedBytes(store);
  let origin: string | undefined;
  const onOrigin = (found: string | undefined): void => {
    origin = found;
  };
  try {
    return await backUpTo(store, { ...plan, onOrigin });
  } catch (error) {
    if (!isStoreError(error, "full")) throw error;
    const fail = (outcome: string): never => {
      const { code, message, details } = KQueueyError.from(error);
      throw new KQueueyError(code, `${message}; ${outcome}`, { details });
    };
    const { isPartial } = await pruneForSpace(store, plan.retain, origin).catch((cause: unknown) =>
      fail(
        isStoreError(cause, "full")
          ? LOCK_REFUSED
          : `add space, because pruning failed too: ${errorMessage(cause)}`,
      ),
    );
    if ((await storedBytes(store)) >= bytesBefore) return fail(isPartial ? LOCKED : NOTHING_FREED);
    if (!plan.canRetry) return fail("pruning has freed space for the next attempt");
    return backUpOrFreeSpace(store, { ...plan, canRetry: false });
  }
}

const LOCKED = "pruning freed nothing, because the repository is in use: try again in 15 minutes";
/** The lock is the only file that a prune writes. */
const LOCK_REFUSED =
  "pruning cannot start, because even its empty lock file was refused: raise the quota or add space, and then lower --retain or backupRetain";
const NOTHING_FREED =
  "pruning can free nothing more: add space, lower --retain or backupRetain, or delete backups/ID.json of backups that are corrupt (see kqueuey verify) or belong to an earlier cluster";

async function storedBytes(store: BackupStore): Promise<number> {
  const files = [...(await store.list("pieces")), ...(await store.list("backups"))];
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}
