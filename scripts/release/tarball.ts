/**
 * Writes reproducible tarballs in the POSIX ustar format. The result depends only on the files' names, contents and
 * executable bits. The system's tar is not used, because GNU tar and BSD tar take different flags and write different
 * headers.
 */
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join, sep } from "node:path";
import { gzipSync } from "node:zlib";

/** How the files are arranged in a tarball. */
export interface TarballOptions {
  /** The name of the folder that contains everything else. */
  readonly top: string;
  /** Whether folders have entries of their own, which set their modes. npm packages and Helm charts have none. */
  readonly folders: boolean;
}

const BLOCK_BYTES = 512;
const NAME_BYTES_MAX = 100;
const PREFIX_BYTES_MAX = 155;
/** The modification time of every entry. It is not zero, because some tools take zero for a missing time. */
const MODIFIED_SECONDS = Date.UTC(2000, 0, 1) / 1_000;
/** zlib records the builder's operating system in this byte of the gzip header (RFC 1952, section 2.3). */
const GZIP_SYSTEM_OFFSET = 9;
const GZIP_SYSTEM_UNIX = 3;

/** Archives the files in `source`. They belong to root, everyone can read them, and only their owner can write. */
export function writeTarball(source: string, target: string, options: TarballOptions): void {
  const blocks: Uint8Array[] = [];
  const writtenFolders = new Set<string>();
  for (const file of filesIn(source)) {
    const path = `${options.top}/${file}`;
    for (const folder of options.folders ? foldersOf(path) : []) {
      if (!writtenFolders.has(folder)) blocks.push(header(folder, 0o755, 0));
      writtenFolders.add(folder);
    }
    const contents = readFileSync(join(source, file));
    const isExecutable = (statSync(join(source, file)).mode & 0o100) !== 0;
    const padding = Buffer.alloc((BLOCK_BYTES - (contents.length % BLOCK_BYTES)) % BLOCK_BYTES);
    blocks.push(header(path, isExecutable ? 0o755 : 0o644, contents.length), contents, padding);
  }
  const compressed = gzipSync(Buffer.concat([...blocks, Buffer.alloc(2 * BLOCK_BYTES)]));
  compressed[GZIP_SYSTEM_OFFSET] = GZIP_SYSTEM_UNIX;
  writeFileSync(target, compressed);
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

/** Returns the header block of a file, or of a folder if `path` ends in a slash. */
function header(path: string, mode: number, sizeBytes: number): Buffer {
  const { prefix, name } = splitPath(path);
  const [owner, group] = [0, 0];
  const block = Buffer.alloc(BLOCK_BYTES);
  block.write(name, 0);
  block.write(octal(mode, 7), 100);
  block.write(octal(owner, 7), 108);
  block.write(octal(group, 7), 116);
  block.write(octal(sizeBytes, 11), 124);
  block.write(octal(MODIFIED_SECONDS, 11), 136);
  block.write(path.endsWith("/") ? "5" : "0", 156);
  block.write("ustar", 257);
  block.write("00", 263);
  block.write(prefix, 345);
  // The checksum is calculated as if its own field contained spaces.
  block.fill(" ", 148, 156);
  const checksum = block.reduce((sum, byte) => sum + byte, 0);
  block.write(octal(checksum, 6), 148);
  return block;
}

/** A header stores a long path in two fields, which are split at a slash. */
function splitPath(path: string): { prefix: string; name: string } {
  for (const folder of ["", ...foldersOf(path)]) {
    const prefix = folder.slice(0, -1);
    const name = path.slice(folder.length);
    if (Buffer.byteLength(prefix) > PREFIX_BYTES_MAX) break;
    if (Buffer.byteLength(name) <= NAME_BYTES_MAX) return { prefix, name };
  }
  throw new Error(`the path ${path} is too long for a tar header; give the file a shorter name`);
}

function octal(value: number, digits: number): string {
  return `${value.toString(8).padStart(digits, "0")}\0`;
}
