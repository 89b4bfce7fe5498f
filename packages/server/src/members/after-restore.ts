/**
 * A copy has the settings of the cluster that it was made of, and what they say of its nodes is nothing to those of the
 * new one: who was drained, removed or invited. Each node that was restored sees to it that they go.
 */
import { join } from "node:path";
import { REMOVED } from "@kqueuey/replica";
import type { ClusterSettings } from "../broker/cluster-settings.ts";
import { readSmallFile, removeSmallFile, writeSmallFile } from "../host/small-files.ts";
import type { Logger } from "../observe/log.ts";
import { DRAINED } from "./draining.ts";
import { INVITATIONS } from "./invitations.ts";

const MARK = "restored";
const AGAIN_MS = 1_000;
const LOOK_EVERY_MS = 10;

/** Of a directory that is whole now. */
export function markRestored(directory: string): void {
  writeSmallFile(join(directory, MARK), "");
}

/** Tries until a leader took it, or the node stops. */
export async function forgetOldNodes(parts: {
  readonly directory: string;
  readonly settings: ClusterSettings;
  readonly logger: Logger;
  /** The state was read: its settings are there. */
  isLoaded(): boolean;
  isStopping(): boolean;
}): Promise<void> {
  const { directory, logger, settings } = parts;
  const path = join(directory, MARK);
  if (readSmallFile(path) === undefined) return;
  // Those of the copy, so at once: a node that starts late soon hears what was said of the new nodes, which stays.
  while (!parts.isLoaded()) {
    if (parts.isStopping()) return;
    await pause(LOOK_EVERY_MS);
  }
  const old = [DRAINED, REMOVED, INVITATIONS].flatMap((prefix) => settings.list(prefix));
  while (readSmallFile(path) !== undefined && !parts.isStopping()) {
    try {
      for (const { name } of old) await settings.delete(name);
      removeSmallFile(path);
      if (old.length > 0) logger.info("restore.forgot", { settings: old.length });
    } catch {
      await pause(AGAIN_MS);
    }
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms).unref());
}
