/**
 * Writes reproducible tarballs. The result depends only on the files' names, contents and executable bits. The system's
 * tar is not used, because GNU tar and BSD tar take different flags and write different headers.
 */
import { readdirSync, statSync } from "node:fs";
import { join, sep } from "node:path";
import { create } from "tar";

/** How the files are arranged in a tarball. */
export interface TarballOptions {
  /** The name of the folder that contains everything else. */
  readonly top: string;
  /** Whether folders have entries of their own, which set their modes. npm packages and Helm charts have none. */
  readonly folders: boolean;
}

/** The modification time of every entry. It is not zero, because some tools take zero for a missing time. */
const MODIFIED = new Date(Date.UTC(2000, 0, 1));

/** Archives the files in `source`. They belong to root, everyone can read them, and only their owner can write. */
export function writeTarball(source: string, target: string, options: TarballOptions): void {
  const paths = filesIn(source).flatMap((file) =>
    options.folders ? ["", ...foldersOf(file), file] : [file],
  );
  create(
    {
      file: target,
      cwd: source,
      prefix: options.top,
      sync: true,
      gzip: true,
      portable: true,
      follow: true,
      noDirRecurse: true,
      mtime: MODIFIED,
      onWriteEntry(entry) {
        // The portable mode would omit the times of folders.
        entry.noMtime = false;
        const { stat } = entry;
        if (stat !== undefined)
          stat.mode = (stat.mode & ~0o7777) | (stat.mode & 0o100 ? 0o755 : 0o644);
      },
    },
    [...new Set(paths)],
  );
}

/** Returns the relative paths of all files under `folder`, in an order that does not depend on the locale. */
export function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((path) => statSync(join(folder, path)).isFile())
    .map((path) => path.replaceAll(sep, "/"))
    .sort();
}

/** Returns `a/` and `a/b/` for `a/b/c`. */
function foldersOf(path: string): string[] {
  return Array.from(path.matchAll(/\/(?!$)/g), ({ index }) => path.slice(0, index + 1));
}
