/**
 * Bounds the memory that parsing a JSON body can take. A mebibyte of "[[[[" or "{},{}," parses into hundreds of
 * mebibytes of objects, whereas a mebibyte of string stays a mebibyte. The values are therefore counted before the body
 * is parsed.
 */

/** The largest legitimate request, a batch of 1,000 messages with ten attributes each, has about 50,000 values. */
export const JSON_VALUES_MAX = 100_000;
/** The largest valid object is a map of 50 tags. */
const MEMBERS_MAX = 10_000;
/** No valid name of a member or parameter is longer than this, even if every character is escaped. */
export const LONG_NAME_BYTES = 2_048;
/**
 * The total size of the longer names. Parsers copy an unknown name into their errors, and V8 hashes a very long string
 * by its length alone, so that a table of such names takes quadratic time to build.
 */
export const LONG_NAMES_BYTES_MAX = 262_144;
/** The total size of all names. Ten thousand attribute names of the maximum length take 2.5 MiB. */
const NAMES_BYTES_MAX = 4 * 1_048_576;
/** The total size of the numbers, keywords and closing brackets, which are slow to parse. */
const LITERAL_BYTES_MAX = 1_048_576;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const COLON = 0x3a;
const CLOSING_BRACE = 0x7d;
const OPENING_BRACKET = 0x5b;
const OPENING_BRACE = 0x7b;

/**
 * Whether `json` has more than `JSON_VALUES_MAX` values, more than `objectsMax` objects and arrays, an oversized
 * object, or oversized names or numbers. The input does not have to be valid JSON.
 */
export function hasTooManyValues(json: Uint8Array, objectsMax: number = JSON_VALUES_MAX): boolean {
  // Every value takes at least one byte, so a short body needs no scan.
  if (json.length <= objectsMax) return false;
  let values = 0;
  let objects = 0;
  let strings = 0;
  let lastStringBytes = 0;
  let members = 0;
  let nameBytes = 0;
  let longNameBytes = 0;
  let literalBytes = 0;
  const outerMembers: number[] = [];
  for (let at = 0; at < json.length; at++) {
    const byte = json[at] ?? 0;
    // White space takes the shortest path, because a body may consist of nothing else.
    if (byte < QUOTE) continue;
    switch (byte) {
      case QUOTE:
        // Each value has at most a name and a text. Only invalid JSON has more strings.
        if (++strings > 2 * JSON_VALUES_MAX) return true;
        lastStringBytes = endOfString(json, at + 1) - at - 1;
        at += lastStringBytes + 1;
        break;
      case COLON:
        nameBytes += lastStringBytes;
        if (lastStringBytes > LONG_NAME_BYTES) longNameBytes += lastStringBytes;
        if (nameBytes > NAMES_BYTES_MAX || longNameBytes > LONG_NAMES_BYTES_MAX) return true;
        if (++members > MEMBERS_MAX) return true;
        break;
      case COMMA:
        if (++values > JSON_VALUES_MAX) return true;
        break;
      case OPENING_BRACKET:
      case OPENING_BRACE:
        if (++values > JSON_VALUES_MAX || ++objects > objectsMax) return true;
        if (byte === OPENING_BRACKET) break;
        outerMembers.push(members);
        members = 0;
        break;
      case CLOSING_BRACE:
        members = outerMembers.pop() ?? 0;
        if (++literalBytes > LITERAL_BYTES_MAX) return true;
        break;
      default:
        if (++literalBytes > LITERAL_BYTES_MAX) return true;
    }
  }
  return false;
}

/** The index of the quote that closes the string starting at `from`. */
function endOfString(json: Uint8Array, from: number): number {
  // A native search is much faster for a long string, but its call costs too much to repeat for millions of quotes.
  const quote = json.indexOf(QUOTE, from);
  if (quote < 0) return json.length;
  if (json[quote - 1] !== BACKSLASH) return quote;
  let at = from;
  while (at < json.length && json[at] !== QUOTE) at += json[at] === BACKSLASH ? 2 : 1;
  return at;
}
