/**
 * Splits a byte stream into lines. The bytes are not decoded, so a line in a legacy code page is preserved. Input with
 * a byte-order mark is the exception: a UTF-8 mark is removed, and UTF-16 is converted to UTF-8.
 */
import { encodingOf, hasUnsupportedEncoding, KQueueyError } from "@kqueuey/contract";

const LF = 0x0a;
const CR = 0x0d;
/** The maximum line length. It exceeds any valid message and keeps memory from growing with the file. */
export const LINE_BYTES_MAX = 67_108_864;
const UTF_8_MARK = Buffer.from("\ufeff");

/**
 * Yields the lines of a file or other byte stream, without their line endings. Lines end with LF or CR LF. Throws
 * `INVALID_MESSAGE` for an unsupported encoding, for lines that end with CR alone, or for a line longer than 64 MiB.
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
  let pieces: Buffer[] = [];
  let pendingBytes = 0;
  let lineNumber = 1;
  for await (const chunk of decoded(input)) {
    let from = 0;
    for (let at = chunk.indexOf(LF); at !== -1; at = chunk.indexOf(LF, from)) {
      const piece = chunk.subarray(from, at);
      checkLength(lineNumber, pendingBytes + piece.length);
      yield withoutCr(pendingBytes === 0 ? piece : Buffer.concat([...pieces, piece]));
      pieces = [];
      pendingBytes = 0;
      lineNumber += 1;
      from = at + 1;
    }
    pieces.push(chunk.subarray(from));
    pendingBytes += chunk.length - from;
    checkLength(lineNumber, pendingBytes);
  }
  const last = withoutCr(Buffer.concat(pieces));
  if (lineNumber === 1 && last.includes(CR))
    throw invalidInput("the lines of the input end with CR alone; save it with LF line endings");
  if (pendingBytes > 0) yield last;
}

/** Yields the input without its byte-order mark, converted to UTF-8 if the mark indicates UTF-16. */
async function* decoded(input: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  let start = Buffer.alloc(0);
  let decode: ((chunk: Uint8Array) => Buffer) | undefined;
  for await (const chunk of input) {
    if (decode !== undefined) {
      yield decode(chunk);
      continue;
    }
    start = Buffer.concat([start, chunk]);
    // Wait for four bytes, the length of the longest mark, unless a shorter line is already complete.
    if (start.length < 4 && !start.includes(LF)) continue;
    decode = decoderFor(start);
    yield withoutMark(decode(start));
  }
  if (decode === undefined) yield withoutMark(decoderFor(start)(start));
}

function decoderFor(start: Buffer): (chunk: Uint8Array) => Buffer {
  if (hasUnsupportedEncoding(start))
    throw invalidInput(
      "the input is UTF-32, or UTF-16 without a byte-order mark; save it as UTF-8",
    );
  const encoding = encodingOf(start);
  if (encoding === "utf-8")
    return (chunk) => Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
  const decoder = new TextDecoder(encoding);
  return (chunk) => Buffer.from(decoder.decode(chunk, { stream: true }));
}

function withoutMark(start: Buffer): Buffer {
  return UTF_8_MARK.equals(start.subarray(0, 3)) ? start.subarray(3) : start;
}

function withoutCr(line: Buffer): Buffer {
  return line.at(-1) === CR ? line.subarray(0, -1) : line;
}

function checkLength(lineNumber: number, bytes: number): void {
  if (bytes > LINE_BYTES_MAX)
    throw invalidInput(
      `line ${lineNumber} has more than ${LINE_BYTES_MAX} bytes; check the input's line endings`,
    );
}

function invalidInput(text: string): KQueueyError {
  return new KQueueyError("INVALID_MESSAGE", text);
}
