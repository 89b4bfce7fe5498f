/**
 * Splits a byte stream into lines. The bytes are not decoded, so a line in a legacy code page is preserved. Input with
 * a byte-order mark is the exception: a UTF-8 mark is removed, and UTF-16 is converted to UTF-8.
 */
import { KQueueyError } from "@kqueuey/contract";

const LF = 0x0a;
const CR = 0x0d;
/** The maximum line length. It exceeds any valid message and keeps memory from growing with the file. */
export const LINE_BYTES_MAX = 67_108_864;
/**
 * After this many bytes with carriage returns but no line feed, the file is assumed to use classic Mac OS line endings.
 */
const UNDECIDED_BYTES_MAX = 1_048_576;

/**
 * Yields the lines of a file or other byte stream, without their line endings. Lines end with LF or CR LF, or with CR
 * in a file that has no LF. Throws `INVALID_MESSAGE` for an unsupported encoding or a line longer than 64 MiB.
 *
 * ```ts
 * import { createReadStream } from "node:fs";
 * import { createClient, linesOf } from "@kqueuey/client";
 *
 * const client = createClient({ endpoints: ["http://127.0.0.1:9324"] });
 * await client.queue("orders").sendBatch(linesOf(createReadStream("orders.jsonl")));
 * await client.close();
 * ```
 */
export async function* linesOf(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const partial = new PartialLine();
  let end: LineEnd | undefined;
  for await (const chunk of decoded(input)) {
    if (end !== undefined) yield* splitLines(chunk, end, partial);
    else if (chunk.includes(LF)) {
      end = LF;
      yield* splitLines(chunk, end, partial);
    } else {
      // If the first carriage return ends this chunk, its line feed may start the next one.
      const mayBeCrLf = !partial.hasCr && chunk.indexOf(CR) === chunk.length - 1;
      partial.add(chunk);
      if (partial.bytes <= UNDECIDED_BYTES_MAX || !partial.hasCr || mayBeCrLf) continue;
      end = CR;
      yield* splitLines(partial.take(), end, partial);
    }
  }
  if (end === undefined && partial.hasCr) yield* splitLines(partial.take(), CR, partial);
  const last = partial.take();
  if (last.length > 0) yield end === LF ? withoutCr(last) : last;
}

type LineEnd = typeof LF | typeof CR;

const EMPTY = Buffer.alloc(0);

/** Accumulates the bytes since the last line ending. */
class PartialLine {
  #pieces: Buffer[] = [];
  #number = 1;
  bytes = 0;
  hasCr = false;

  add(piece: Buffer): void {
    if (piece.length === 0) return;
    this.#pieces.push(piece);
    this.bytes += piece.length;
    this.hasCr ||= piece.includes(CR);
    if (this.bytes <= LINE_BYTES_MAX) return;
    const text = `line ${this.#number} has more than ${LINE_BYTES_MAX} bytes; check the input's line endings`;
    throw new KQueueyError("INVALID_MESSAGE", text);
  }

  take(): Buffer {
    const bytes = Buffer.concat(this.#pieces);
    this.#pieces = [];
    this.bytes = 0;
    this.hasCr = false;
    return bytes;
  }

  /** Completes the line with `piece` and returns it. */
  end(piece: Buffer): Buffer {
    this.#number += 1;
    if (this.bytes === 0) return piece;
    this.add(piece);
    return this.take();
  }
}

function* splitLines(bytes: Buffer, end: LineEnd, partial: PartialLine): Generator<Uint8Array> {
  let from = 0;
  for (let at = bytes.indexOf(end); at !== -1; at = bytes.indexOf(end, from)) {
    const line = partial.end(bytes.subarray(from, at));
    from = at + 1;
    yield end === LF ? withoutCr(line) : line;
  }
  partial.add(bytes.subarray(from));
}

function withoutCr(line: Buffer): Buffer {
  return line.at(-1) === CR ? line.subarray(0, -1) : line;
}

/** Yields the input without its byte-order mark, converted to UTF-8 if the mark indicates UTF-16. */
async function* decoded(input: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  let start = EMPTY;
  let decode: ((chunk: Uint8Array) => Buffer) | undefined;
  for await (const piece of input) {
    const chunk = Buffer.from(piece.buffer, piece.byteOffset, piece.byteLength);
    if (decode !== undefined) {
      yield decode(chunk);
      continue;
    }
    start = Buffer.concat([start, chunk]);
    // Wait for four bytes, the length of the longest mark, unless a shorter line is already complete.
    if (start.length < 4 && !start.includes(LF)) continue;
    const { skip, decoder } = encodingOf(start);
    decode = decoder;
    yield decode(start.subarray(skip));
  }
  if (decode !== undefined || start.length === 0) return;
  const { skip, decoder } = encodingOf(start);
  yield decoder(start.subarray(skip));
}

interface Encoding {
  /** The length of the byte-order mark. */
  readonly skip: number;
  readonly decoder: (chunk: Uint8Array) => Buffer;
}

function encodingOf(start: Buffer): Encoding {
  const marked = (...mark: number[]): boolean => mark.every((byte, at) => start[at] === byte);
  if (marked(0xef, 0xbb, 0xbf)) return { skip: 3, decoder: asIs };
  if (marked(0xff, 0xfe, 0, 0) || marked(0, 0, 0xfe, 0xff)) throw unsupportedEncoding("UTF-32");
  if (marked(0xff, 0xfe)) return { skip: 2, decoder: fromUtf16("utf-16le") };
  if (marked(0xfe, 0xff)) return { skip: 2, decoder: fromUtf16("utf-16be") };
  const [first, second, third, fourth] = start;
  if (first !== 0 && second === 0 && third !== 0 && fourth === 0)
    throw unsupportedEncoding("UTF-16LE");
  if (first === 0 && second !== 0 && third === 0 && fourth !== 0)
    throw unsupportedEncoding("UTF-16BE");
  return { skip: 0, decoder: asIs };
}

function asIs(chunk: Uint8Array): Buffer {
  return Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
}

function fromUtf16(encoding: "utf-16le" | "utf-16be"): Encoding["decoder"] {
  const decoder = new TextDecoder(encoding, { ignoreBOM: true });
  return (chunk) => Buffer.from(decoder.decode(chunk, { stream: true }));
}

function unsupportedEncoding(encoding: string): KQueueyError {
  return new KQueueyError(
    "INVALID_MESSAGE",
    `the input is ${encoding}; convert it first, for instance with iconv -f ${encoding} -t UTF-8`,
  );
}
