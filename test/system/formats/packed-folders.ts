/** Packs a folder into one small file. Trailing zeroes are dropped, because they make up most of a preallocated WAL. */
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";

interface PackedFile {
  readonly path: string;
  readonly bytes: number;
  /** The length without the trailing zeroes. */
  readonly kept: number;
}

interface Header {
  readonly notes: unknown;
  readonly files: readonly PackedFile[];
}

/** Packs the folder's files and `notes` as a JSON header line followed by the files' bytes, compressed with Brotli. */
export function pack(folder: string, notes: unknown): Uint8Array {
  const contents: Uint8Array[] = [];
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((path) => statSync(join(folder, path)).isFile())
    .sort()
    .map((path): PackedFile => {
      const data = readFileSync(join(folder, path));
      let kept = data.length;
      while (kept > 0 && data[kept - 1] === 0) kept -= 1;
      contents.push(data.subarray(0, kept));
      return { path, bytes: data.length, kept };
    });
  const header: Header = { notes, files };
  const line = Buffer.from(`${JSON.stringify(header)}\n`);
  // The replicas' files are similar but far apart in the stream, so use a window of 128 MiB.
  const params = {
    [constants.BROTLI_PARAM_LARGE_WINDOW]: true,
    [constants.BROTLI_PARAM_LGWIN]: 27,
  };
  return brotliCompressSync(Buffer.concat([line, ...contents]), { params });
}

/** Returns the notes of a packed folder, and a function that writes its files below `folder`. */
export function unpack(packed: Uint8Array): { notes: unknown; writeTo: (folder: string) => void } {
  const params = { [constants.BROTLI_DECODER_PARAM_LARGE_WINDOW]: true };
  const all = brotliDecompressSync(packed, { params });
  const start = all.indexOf("\n") + 1;
  const { notes, files }: Header = JSON.parse(all.toString("utf8", 0, start));
  const writeTo = (folder: string): void => {
    let at = start;
    for (const { path, bytes, kept } of files) {
      const file = join(folder, path);
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, all.subarray(at, at + kept));
      truncateSync(file, bytes);
      at += kept;
    }
  };
  return { notes, writeTo };
}
