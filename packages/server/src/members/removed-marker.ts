/** A marker file that records that this node was removed from its cluster, so that its next start fails immediately. */
import { join } from "node:path";
import { readSmallFile, writeSmallFile } from "../host/small-files.ts";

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
