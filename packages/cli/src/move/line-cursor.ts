/** Reads the lines of a file from any position. As in `linesOf`, a line ends with LF or CR LF. */
import { createHash, type Hash } from "node:crypto";
import { UsageError } from "../args/usage-error.ts";
import { LINE_BYTES_MAX, LINE_FEED } from "./file-format.ts";
import { EMPTY_TAIL, hasTail, type MessageFile, readAt, refuseUtf16 } from "./message-file.ts";

/** The start of a file up to a position, in the form that is stored. */
export interface Prefix {
  readonly offset: number;
  /** The number of line endings in it. */
  readonly lines: number;
  /** Its SHA-256 hash in hexadecimal. */
  readonly digest: string;
}

const CHUNK_BYTES = 262_144;
const CARRIAGE_RETURN = 13;

/** A position between two lines, with the hash of everything before it. */
export class LineCursor {
  offset = 0;
  lines = 0;
  readonly #file: MessageFile;
  #hash: Hash = createHash("sha256");
  /** The bytes that the cursor has passed last. */
  #last = EMPTY_TAIL.bytes;

  constructor(file: MessageFile) {
    this.#file = file;
  }

  /** Returns the position after a prefix, or undefined if the file no longer starts with that prefix. */
  static async after(
    file: MessageFile,
    { offset, lines, digest }: Prefix,
  ): Promise<LineCursor | undefined> {
    const cursor = new LineCursor(file);
    while (cursor.offset < offset) {
      const bytes = await readAt(
        file,
        cursor.offset,
        Math.min(CHUNK_BYTES, offset - cursor.offset),
      );
      if (bytes.length === 0) return undefined;
      cursor.advance(bytes);
    }
    cursor.lines = lines;
    return cursor.prefix().digest === digest ? cursor : undefined;
  }

  prefix(): Prefix {
    return { offset: this.offset, lines: this.lines, digest: this.#hash.copy().digest("hex") };
  }

  /** Returns the hash of the file up to the end of `line`, which must be the next line. */
  digestWith(line: Buffer): string {
    return this.#hash.copy().update(line).digest("base64url");
  }

  /** Whether the last line before the cursor is unchanged. Unlike `after`, this does not read the whole prefix. */
  isInPlace(): Promise<boolean> {
    return hasTail(this.#file, { end: this.offset, bytes: this.#last });
  }

  copy(): LineCursor {
    const copy = new LineCursor(this.#file);
    copy.offset = this.offset;
    copy.lines = this.lines;
    copy.#hash = this.#hash.copy();
    copy.#last = this.#last;
    return copy;
  }

  advance(line: Buffer): void {
    this.#hash.update(line);
    this.#last = line;
    this.offset += line.length;
    if (line.at(-1) === LINE_FEED) this.lines += 1;
  }

  /** Returns up to `limit` lines with their endings. If the file `isGrowing`, a line without one is still incomplete. */
  async peek(limit: number, isGrowing: boolean): Promise<Buffer[]> {
    for (let length = CHUNK_BYTES; length <= LINE_BYTES_MAX; length *= 2) {
      const bytes = await readAt(this.#file, this.offset, length);
      // A followed file may have been empty when it was opened, so its encoding is checked here.
      if (this.offset === 0) await refuseUtf16(this.#file);
      const isAtEnd = bytes.length < length;
      if (!bytes.includes(LINE_FEED) && bytes.subarray(0, -1).includes(CARRIAGE_RETURN))
        throw new UsageError(
          `the lines of ${this.#file.path} end with CR alone: save it with LF line endings`,
        );
      const end = isAtEnd && !isGrowing ? bytes.length : bytes.lastIndexOf(LINE_FEED) + 1;
      if (end > 0 || isAtEnd) return splitLines(bytes.subarray(0, end), limit);
    }
    throw new UsageError(
      `line ${this.lines + 1} of ${this.#file.path} is too long for a message. If the file is a JSON array, convert it with jq -c '.[]'`,
    );
  }
}

function splitLines(bytes: Buffer, limit: number): Buffer[] {
  const lines: Buffer[] = [];
  for (let start = 0; start < bytes.length && lines.length < limit;) {
    const at = bytes.indexOf(LINE_FEED, start);
    const end = at < 0 ? bytes.length : at + 1;
    lines.push(bytes.subarray(start, end));
    start = end;
  }
  return lines;
}
