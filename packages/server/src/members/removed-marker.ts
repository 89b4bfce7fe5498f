/** A marker file that records that this node was removed from its cluster, so that its next start fails immediately. */
import { join } from "node:path";
import {
  readSmallFile,
  removeAllExcept,
  removeSmallFile,
  writeSmallFile,
} from "../host/small-files.ts";
import { LOST_AND_FOUND } from "../host/staged-directory.ts";

const MARKER_FILE = "removed";

/** The reason given when a removed node stops or fails to start. */
export const REMOVED_TEXT =
  "it was removed from the cluster; its data directory can no longer be used, and its id is never reused";

/** Writes the marker. Failures are ignored. */
export function markRemoved(directory: string): void {
  try {
    writeSmallFile(join(directory, MARKER_FILE), "");
  } catch {
    // For example, the disk is full. The node stops anyway, and its peers tell it again on its next start.
  }
}

/** Returns whether the directory has the marker. */
export function isMarkedRemoved(directory: string): boolean {
  return readSmallFile(join(directory, MARKER_FILE)) !== undefined;
}

/**
 * Deletes the data of a removed node, so that its directory can join the cluster again. It does nothing without the
 * marker. The marker is deleted last, so that a half-emptied directory is never taken for a member's.
 */
export function emptyRemovedDirectory(directory: string): void {
  if (!isMarkedRemoved(directory)) return;
  removeAllExcept(directory, [MARKER_FILE, LOST_AND_FOUND]);
  removeSmallFile(join(directory, MARKER_FILE));
}
