/**
 * Stores the advisory lock of a queue's export as a replicated setting. The callers decide when a holder has crashed,
 * so the cluster needs no timer for it.
 */
import type { QueueId } from "@kqueuey/queue";
import type { ExportApi } from "../export-api.ts";
import type { ClusterSettings } from "../settings/cluster-settings.ts";

const SETTING_PREFIX = "locks/export/";

/** Replaces the token if it is the expected one, and returns the resulting token. A free lock has an empty token. */
export async function swapExportLock(
  settings: ClusterSettings,
  queue: QueueId,
  { expected, token }: Parameters<ExportApi["lockExport"]>[2],
): Promise<string> {
  const name = `${SETTING_PREFIX}${queue}`;
  const from = settings.get(name);
  if ((from ?? "") !== expected || token === expected) return from ?? "";
  // A deletion has no condition. If it races with a takeover, the new holder finds a free lock and stops.
  const isChanged = await (token === ""
    ? settings.delete(name)
    : settings.put(name, token, { from }));
  return isChanged ? token : (settings.get(name) ?? "");
}

/** Removes the lock of a deleted queue. A failure is harmless, because queue ids are never reused. */
export async function removeExportLock(settings: ClusterSettings, queue: QueueId): Promise<void> {
  const name = `${SETTING_PREFIX}${queue}`;
  if (settings.get(name) !== undefined) await settings.delete(name).catch(() => false);
}
