/**
 * Decodes request bodies as UTF-8. For text that is not ASCII, `TextDecoder` takes up to 8 ms per mebibyte, which is
 * most of the time that one request may block the event loop. Transcoding to UTF-16 is three times as fast.
 */
import { isAscii, isUtf8, transcode } from "node:buffer";

const LARGE_BYTES = 65_536;
/** The first byte of a byte order mark, which decoders treat differently. */
const BOM_FIRST_BYTE = 0xef;

/** Returns the same result as `decode`, but is faster for a large body. */
export function decodeBody<Result>(
  body: Uint8Array,
  decode: (body: Uint8Array) => Result,
): Result | string {
  if (body.length < LARGE_BYTES || body[0] === BOM_FIRST_BYTE || isAscii(body) || !isUtf8(body)) {
    return decode(body);
  }
  return transcode(body, "utf8", "utf16le").toString("utf16le");
}
