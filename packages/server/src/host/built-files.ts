/**
 * Reads static build output, such as the console's assets, in plain or precompressed form. Files are loaded on first
 * use and cached.
 */
import { readdir, readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { gunzip } from "node:zlib";

/** The content encoding of a file: uncompressed, gzip or brotli. */
export type Encoding = "identity" | "gzip" | "br";

/** A read-only set of static files. */
export interface BuiltFiles {
  /** Returns the file in the first available of `encodings`, or undefined if the file does not exist. */
  read(
    name: string,
    encodings: readonly Encoding[],
  ): Promise<{ readonly bytes: Uint8Array; readonly encoding: Encoding } | undefined>;
}

const EXTENSIONS: Readonly<Record<Encoding, string>> = { identity: "", gzip: ".gz", br: ".br" };

const unzip = promisify(gunzip);

/**
 * Serves the first of `folders` that has files. Each path is relative to this module, or to the bundle that contains
 * it.
 */
export function builtFiles(folders: readonly string[]): BuiltFiles {
  const cache = new Map<string, Promise<Uint8Array>>();
  let listed: Promise<{ folder: URL; names: ReadonlySet<string> }> | undefined;
  return {
    async read(name, encodings) {
      listed ??= listFirst(folders);
      const { folder, names } = await listed;
      // Do not cache an empty listing, because the build may appear while the node runs.
      if (names.size === 0) listed = undefined;
      const load = (path: string): Promise<Uint8Array> => {
        const known = cache.get(path);
        if (known !== undefined) return known;
        const bytes = readFile(new URL(path, folder));
        cache.set(path, bytes);
        // Do not cache a failure. It may be temporary, for example a shortage of file descriptors.
        bytes.catch(() => cache.delete(path));
        return bytes;
      };
      for (const encoding of encodings) {
        const path = name + EXTENSIONS[encoding];
        if (names.has(path)) return { bytes: await load(path), encoding };
      }
      if (!names.has(`${name}.gz`)) return undefined;
      return { bytes: await unzip(await load(`${name}.gz`)), encoding: "identity" };
    },
  };
}

async function listFirst(
  folders: readonly string[],
): Promise<{ folder: URL; names: ReadonlySet<string> }> {
  for (const relative of folders) {
    const folder = new URL(relative, import.meta.url);
    const names = await filesIn(folder);
    if (names.length > 0) return { folder, names: new Set(names) };
  }
  return { folder: new URL(import.meta.url), names: new Set() };
}

async function filesIn(folder: URL): Promise<string[]> {
  try {
    const names = await readdir(fileURLToPath(folder), { recursive: true });
    return names.map((name) => name.replaceAll("\\", "/"));
  } catch {
    return [];
  }
}
