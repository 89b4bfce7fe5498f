/** A node that was removed from its cluster writes it down, so that its next start ends at once. */
import { join } from "node:path";
import { readSmallFile, writeSmallFile } from "../host/small-files.ts";

const MARK = "removed";

export const REMOVED_TEXT =
  "it was removed from the cluster; its directory is of no use any more, and its id is given to nobody again";

export function markRemoved(directory: string): void {
  try {
    writeSmallFile(join(directory, MARK), "");
  } catch {
    // A full disk, say: the node ends all the same, and its next start hears it from the others again.
  }
}

export function isMarkedRemoved(directory: string): boolean {
  return readSmallFile(join(directory, MARK)) !== undefined;
}
