/**
 * Finds the `kqueuey dev` cluster of the current project. Its state file decides where messages and the access key are
 * sent, and a parent folder such as /tmp may be shared, so the file must be one that no other user could have written.
 */
import { closeSync, constants, fstatSync, openSync } from "node:fs";
import { dirname, join } from "node:path";
import { DEV_FOLDER, DEV_STATE, listedNodes } from "./state-file.ts";

/** The client addresses of a running `kqueuey dev`, or else the reason why its state file is not trusted. */
export interface DevCluster {
  readonly endpoints?: readonly string[];
  readonly problem?: string;
}

const LOCAL_URL = /^http:\/\/127\.0\.0\.1:\d+$/;
const WRITABLE_BY_OTHERS = 0o022;

/**
 * Returns the running cluster of `start` or of its nearest parent folder that has one. `user` is undefined on a system
 * without file owners, where only `start` is searched.
 */
export function findDevCluster(start: string, user: number | undefined): DevCluster | undefined {
  for (let folder = start; ; folder = dirname(folder)) {
    const found = readCluster(join(folder, DEV_FOLDER, DEV_STATE), user, folder === start);
    if (found !== undefined || user === undefined || dirname(folder) === folder) return found;
  }
}

function readCluster(
  path: string,
  user: number | undefined,
  isCurrentFolder: boolean,
): DevCluster | undefined {
  const file = tryOpen(path);
  if (file === undefined) return undefined;
  try {
    const stats = fstatSync(file);
    const isForeign = user !== undefined && stats.uid !== user && stats.uid !== 0;
    // Another user's file in a shared parent folder must not even cause an error.
    if (!stats.isFile() || (isForeign && !isCurrentFolder)) return undefined;
    const endpoints = listedNodes(file).map(({ clientUrl }) => clientUrl);
    if (endpoints.length === 0) return undefined;
    if (isForeign || (user !== undefined && (stats.mode & WRITABLE_BY_OTHERS) !== 0))
      return { problem: `${path} is ignored, because another user can write it` };
    if (endpoints.every((url) => LOCAL_URL.test(url))) return { endpoints };
    return { problem: `${path} is ignored, because its addresses are not local` };
  } finally {
    closeSync(file);
  }
}

/** The checks and the read share one descriptor, so that the file cannot be swapped between them. */
function tryOpen(path: string): number | undefined {
  try {
    return openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  } catch {
    return undefined;
  }
}
