/**
 * Searches one message for a text as the application sees it. Serialisers and frameworks wrap that text in
 * layers of escapes, Base64 and compression: Celery, for example, writes Base64 of JSON that contains Base64 of JSON. A
 * message does not declare its layers, so the search tries every decoding that applies, and compares each result.
 *
 * - The stored text is always compared, so decoding only adds matches.
 * - Decoding has limits on its depth and its work. Reaching one, or meeting binary data, sets `hasUndecoded`.
 */
import { constants, unzipSync } from "node:zlib";
import { unescapeOnce } from "./text-escapes.ts";

/** The number of encodings that may be nested. */
export const LAYERS_MAX = 12;
/** The size to which one compressed value may expand. */
export const INFLATED_BYTES_MAX = 131_072;
/** The work after which nothing more of a message is decoded. The unit of work is one decoded byte. */
export const DECODING_WORK_MAX = 1_048_576;
/** The fixed costs of any decoding and of a decompression. */
const LAYER_WORK = 128;
const INFLATE_WORK = 8_192;

/**
 * Base64 in the lines that MIME and Ruby write, or in one run of the standard or the URL-safe alphabet. A run without a
 * capital or padding is taken for a word or an id.
 */
const BASE64 =
  /(?<![\w+/-])(?:(?:[A-Za-z\d+/]{60,76}\r?\n)+[A-Za-z\d+/]*|(?=[a-z\d_+/-]*[A-Z=])[\w+/-]{6,})={0,2}/g;
const BASE64_LENGTH_MIN = 8;
/** Random ids and tokens look like Base64, and those of 256 bits have this length. */
const TOKEN_LENGTH_MAX = 43;
/** These match the characters that precede a run of Base64. */
const BEFORE_PAYLOAD = /(?:^"?|(?:body|data|message|payload|value)"\s*:\s*")$/i;
const BEFORE_SNS_SIGNATURE = /"Signature"\s*:\s*"$/;
const CONTEXT_LENGTH = 20;
/** A control character or invalid UTF-8. The last character may be invalid because the value was truncated. */
const BINARY = /[^\P{Cc}\t\n\r]|\ufffd(?!$)/u;
/** Amazon's extended clients store a large body in S3, and send this pointer instead. */
const S3_POINTER = /\.(?:Payload|Message)S3Pointer"/;
/** A named character of HTML, such as `&uuml;`. Those that serialisers use for ASCII have been decoded by then. */
const HTML_ENTITY = /&[A-Za-z][A-Za-z\d]{1,30};/;
/** At least eight printable characters in hexadecimal. Ids and hashes almost never match. */
const HEX_TEXT = /\b(?:[2-7][\da-f]|0[9ad]|[c-f][\da-f](?:[89ab][\da-f]){1,3}){8,}\b/gi;
/** The small letters that their capitals do not map back to. The Turkish forms of i are folded too. */
const FOLDED: Readonly<Record<string, string>> = { ß: "ss", ς: "σ" };
/** A shorter text would occur by chance in the bytes to which an id or a word decodes. */
const UNLIKELY_LENGTH = 4;

/** The search for one text in one message. It ignores case. */
export class DecodingSearch {
  /** Whether a value has a part that may contain the text in a form that the search cannot read. */
  hasUndecoded = false;
  /** The work of decoding so far. It is 0 for values without any encoding. */
  work = 0;
  readonly #wanted: string;
  readonly #isAscii: boolean;
  readonly #hasSpace: boolean;
  /** Different orders of decoding often lead to the same text, which is decoded only once. */
  readonly #seen = new Set<string>();

  constructor(wanted: string) {
    this.#isAscii = Buffer.byteLength(wanted) === wanted.length;
    this.#hasSpace = wanted.includes(" ");
    this.#wanted = this.#fold(wanted);
  }

  /** Whether a text contains the wanted text without any decoding. */
  isInPlainText(text: string): boolean {
    return this.#fold(text).includes(this.#wanted);
  }

  /** Whether a value, or anything that is encoded in it, contains the wanted text. */
  isIn(value: Uint8Array | string): boolean {
    if (typeof value === "string") return this.#searchText(value, 0);
    return this.#searchBytes(Buffer.from(value.buffer, value.byteOffset, value.length), 0, true);
  }

  #fold(text: string): string {
    // A form, and the object key in an S3 event, have a plus sign for each space.
    const lower = (this.#hasSpace ? text.replaceAll("+", " ") : text).toLowerCase();
    const composed = this.#isAscii ? lower : lower.normalize();
    return composed.replace(/ß|ς|ı|i\u0307/g, (letter) => FOLDED[letter] ?? "i");
  }

  /** `isPayload` is false for the bytes of a word or an id that may only look like Base64. */
  #searchBytes(bytes: Buffer, depth: number, isPayload: boolean): boolean {
    const text = bytes.toString();
    if (!BINARY.test(text)) return this.#searchText(text, depth) || this.#isInLatin1(bytes, text);
    const inflated = isCompressed(bytes) ? this.#inflate(bytes, depth) : undefined;
    if (inflated !== undefined)
      return (
        this.#searchBytes(inflated, depth + 1, true) || (depth === 0 && this.isInPlainText(text))
      );
    if (!isPayload) return this.#wanted.length >= UNLIKELY_LENGTH && this.isInPlainText(text);
    // Formats such as Protobuf, MessagePack and pickle store their strings as they are, but not their numbers.
    this.hasUndecoded = true;
    return (
      this.#searchText(text, depth) ||
      this.#isInLatin1(bytes, text) ||
      (bytes.includes(0) && this.isInPlainText(bytes.toString("utf16le")))
    );
  }

  #isInLatin1(bytes: Buffer, utf8: string): boolean {
    return (
      !this.#isAscii && utf8.includes("\ufffd") && this.isInPlainText(bytes.toString("latin1"))
    );
  }

  #searchText(text: string, depth: number): boolean {
    if (this.#seen.has(text)) return false;
    this.#seen.add(text);
    if (this.isInPlainText(text)) return true;
    if (!this.#charge(0, 0)) return false;
    const unescaped = unescapeOnce(text);
    if (unescaped.length > 0) {
      return unescaped.some(
        (inner) =>
          this.#charge(LAYER_WORK + text.length, depth) && this.#searchText(inner, depth + 1),
      );
    }
    if (S3_POINTER.test(text) || (!this.#isAscii && HTML_ENTITY.test(text)))
      this.hasUndecoded = true;
    for (const [run] of text.matchAll(HEX_TEXT)) {
      if (!this.#charge(LAYER_WORK + run.length, depth)) return false;
      if (this.#searchBytes(Buffer.from(run, "hex"), depth + 1, false)) return true;
    }
    // An escape such as PHP's `\/` splits a run of Base64, so runs are read only when no escapes remain.
    return this.#searchBase64(text, depth);
  }

  #searchBase64(text: string, depth: number): boolean {
    for (const { 0: run, index } of text.matchAll(BASE64)) {
      const isPropertyName = text.startsWith('":', index + run.length);
      if (run.length < BASE64_LENGTH_MIN || isPropertyName) continue;
      const before = text.slice(Math.max(0, index - CONTEXT_LENGTH), index);
      if (BEFORE_SNS_SIGNATURE.test(before)) continue;
      if (!this.#charge(LAYER_WORK + run.length, depth)) return false;
      if (this.#searchBytes(Buffer.from(run, "base64"), depth + 1, looksLikePayload(run, before)))
        return true;
    }
    return false;
  }

  /** Decompresses a value, which may be truncated. Returns undefined if it is corrupt or too large. */
  #inflate(bytes: Buffer, depth: number): Buffer | undefined {
    if (!this.#charge(INFLATE_WORK, depth)) return undefined;
    try {
      const inflated = unzipSync(bytes, {
        finishFlush: constants.Z_SYNC_FLUSH,
        maxOutputLength: INFLATED_BYTES_MAX,
      });
      this.work += inflated.length;
      return inflated.length > 0 ? inflated : undefined;
    } catch {
      this.work += INFLATED_BYTES_MAX;
      return undefined;
    }
  }

  /** Charges the work of decoding a value that is `depth` layers deep. Returns false if a limit forbids it. */
  #charge(work: number, depth: number): boolean {
    const isAllowed = depth < LAYERS_MAX && this.work < DECODING_WORK_MAX;
    if (isAllowed) this.work += work;
    else this.hasUndecoded = true;
    return isAllowed;
  }
}

/** Recognises the headers of gzip (RFC 1952) and zlib (RFC 1950). */
function isCompressed(bytes: Buffer): boolean {
  const header = bytes.length < 2 ? 0 : bytes.readUInt16BE(0);
  return header === 0x1f8b || (header >> 8 === 0x78 && header % 31 === 0);
}

/** Tells encoded data from the names, paths and ids that use the same characters. */
function looksLikePayload(run: string, before: string): boolean {
  const isAligned = run.length % 4 === 0;
  if (isAligned && run.endsWith("==")) return true;
  const isLikely =
    run.length > TOKEN_LENGTH_MAX ||
    (isAligned && (run.endsWith("=") || BEFORE_PAYLOAD.test(before)));
  // About two fifths of the characters of Base64 are capitals, which is far more than in a name.
  return isLikely && /[a-z=]/.test(run) && run.replace(/[^A-Z]+/g, "").length >= run.length / 5;
}
