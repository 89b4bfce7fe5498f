/** Files that a build left in a folder, each as it is or compressed, read when they are first asked for. */
import { readdir, readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { gunzip } from "node:zlib";

/** How a file's bytes are written: as they are, by gzip or by brotli. */
export type Encoding = "identity" | "gzip" | "br";

export interface BuiltFiles {
  /** The file in the first of `encodings` that there is; undefined when there is no such file. */
  read(
    name: string,
    encodings: readonly Encoding[],
  ): Promise<{ readonly bytes: Uint8Array; readonly encoding: Encoding } | undefined>;
}

const ENDINGS: Readonly<Record<Encoding, string>> = { identity: "", gzip: ".gz", br: ".br" };

const unzip = promisify(gunzip);

/** Files of the first of `folders` that is there, each relative to this module or the program that it is joined to. */
export function builtFiles(folders: readonly string[]): BuiltFiles {
  const cache = new Map<string, Promise<Uint8Array>>();
  let listed: Promise<{ folder: URL; names: ReadonlySet<string> }> | undefined;
  return {
    async read(name, encodings) {
      listed ??= listFirst(folders);
      const { folder, names } = await listed;
      // A build may come while the node runs.
      if (names.size === 0) listed = undefined;
      const load = (path: string): Promise<Uint8Array> => {
        const known = cache.get(path);
        if (known !== undefined) return known;
        const bytes = readFile(new URL(path, folder));
        cache.set(path, bytes);
        // For want of a descriptor, say: whoever asks next may have one.
        bytes.catch(() => cache.delete(path));
        return bytes;
      };
      for (const encoding of encodings) {
        const path = name + ENDINGS[encoding];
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
