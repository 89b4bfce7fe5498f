/**
 * Lets Node keep the compiled modules of this program on disk, so that later starts need not parse them again.
 *
 * Node runs the cached code, so nobody but this user and root may be able to change it. That rules out Node's default
 * folder, which is in the shared temporary directory. The cache is optional: on any error the program runs without it.
 */
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  rmSync,
  statfsSync,
} from "node:fs";
import nodeModule from "node:module";
import { homedir } from "node:os";
import { dirname, isAbsolute, join } from "node:path";

/** Each release and each version of Node adds about 100 files and 2 MB. A cache with more files is emptied. */
export const CACHE_FILES_MAX = 1_000;
/** A node's home may be its data directory, where the last free space is reserved for starting and for draining. */
export const CACHE_FREE_BYTES_MIN: number = 256 * 1_048_576;
const WRITABLE_BY_OTHERS = 0o022;
const OPEN_TO_OTHERS = 0o077;
/** In a folder with this bit, such as /tmp, only the owner of an entry can rename or delete it. */
const STICKY = 0o1000;

/** `node:module` with the functions that Node 22.10 and later have. */
const api: typeof nodeModule & {
  enableCompileCache?(folder: string): unknown;
  flushCompileCache?(): void;
} = nodeModule;

/** Enables the cache for the modules that are loaded from now on, unless the user has configured Node's cache. */
export function useCompileCache(): void {
  const { env } = process;
  // Windows has no user ids with which to check the folder, and Node 20 has no compile cache.
  if (process.geteuid === undefined || api.flushCompileCache === undefined) return;
  if ("NODE_COMPILE_CACHE" in env || "NODE_DISABLE_COMPILE_CACHE" in env) return;
  const folder = prepareCacheFolder(env["XDG_CACHE_HOME"], process.geteuid());
  if (folder !== undefined) api.enableCompileCache?.(folder);
}

/** Writes the cache now. Node would write it at exit, which a killed process never reaches. */
export function saveCompileCache(): void {
  api.flushCompileCache?.();
}

/** Creates the cache folder of the user `uid` and returns its real path, or undefined if it is not safe or usable. */
export function prepareCacheFolder(cacheHome: string | undefined, uid: number): string | undefined {
  try {
    const base = cacheHome || join(homedir(), ".cache");
    if (!isAbsolute(base)) return undefined;
    const path = join(base, "kqueuey", "compiled");
    if (freeBytesFor(path) < CACHE_FREE_BYTES_MIN) return undefined;
    const folder = ownFolder(path, uid);
    // The umask decides who may write the entries that Node creates, so nobody else may enter the folder.
    if ((lstatSync(folder).mode & OPEN_TO_OTHERS) !== 0) return undefined;
    if (readdirSync(folder, { recursive: true }).length > CACHE_FILES_MAX)
      for (const name of readdirSync(folder)) rmSync(join(folder, name), { recursive: true });
    return folder;
  } catch {
    return undefined;
  }
}

/** Returns the free space of the file system that holds the path, or that would hold it. */
function freeBytesFor(path: string): number {
  if (!existsSync(path) && path !== dirname(path)) return freeBytesFor(dirname(path));
  const { bavail, bsize } = statfsSync(path);
  return bavail * bsize;
}

/** Returns the real path of a folder that only `uid` can write, and creates it within another such folder if necessary. */
function ownFolder(path: string, uid: number): string {
  // Checking the parent first keeps root from creating folders in the home of a user who ran `sudo`.
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) {
    ownFolder(dirname(path), uid);
    mkdirSync(path, { recursive: true, mode: 0o700 });
  }
  const real = realpathSync(path);
  const own = lstatSync(real);
  if (own.uid !== uid || (own.mode & WRITABLE_BY_OTHERS) !== 0 || !isProtected(dirname(real), uid))
    throw new Error(`another user can change ${real}`);
  return real;
}

/** Returns true if no other user can replace an entry of this folder or of any folder above it. */
function isProtected(path: string, uid: number): boolean {
  const { uid: owner, mode } = lstatSync(path);
  if (owner !== uid && owner !== 0) return false;
  if ((mode & WRITABLE_BY_OTHERS) !== 0 && (mode & STICKY) === 0) return false;
  return path === dirname(path) || isProtected(dirname(path), uid);
}
