/**
 * Bounds the memory that parsing a JSON body can take. A mebibyte of "[[[[" or "{},{}," parses into hundreds of
 * mebibytes of objects, whereas a mebibyte of string stays a mebibyte. The values are therefore counted before the body
 * is parsed.
 */

/** A body up to this size is too small to do harm and is not scanned. */
const UNCHECKED_BYTES_MAX = 65_536;
/** The largest legitimate request, a batch of 1,000 messages with ten attributes each, has about 40,000 values. */
const VALUES_MAX = 100_000;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const OPENING_BRACKET = 0x5b;
const OPENING_BRACE = 0x7b;

/** Whether `json` has more values than any SQS request needs. The input does not have to be valid JSON. */
export function hasTooManyValues(json: Uint8Array): boolean {
  if (json.length <= UNCHECKED_BYTES_MAX) return false;
  let values = 0;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at];
    if (byte === QUOTE) {
      at = endOfString(json, at + 1);
    } else if (byte === COMMA || byte === OPENING_BRACKET || byte === OPENING_BRACE) {
      values += 1;
      if (values > VALUES_MAX) return true;
    }
  }
  return false;
}

/** The index of the quote that closes the string starting at `from`. */
function endOfString(json: Uint8Array, from: number): number {
  let at = json.indexOf(QUOTE, from);
  while (at >= 0 && isEscaped(json, from, at)) at = json.indexOf(QUOTE, at + 1);
  return at < 0 ? json.length : at;
}

function isEscaped(json: Uint8Array, from: number, at: number): boolean {
  let backslashes = 0;
  while (at - 1 - backslashes >= from && json[at - 1 - backslashes] === BACKSLASH) backslashes += 1;
  return backslashes % 2 === 1;
}
