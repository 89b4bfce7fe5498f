/**
 * Validates the characters of an SQS message. Only those of XML 1.0 are allowed, so that both protocols can carry every
 * message.
 */

/** The allowed ranges, as listed in error messages. */
export const ALLOWED_CHARACTERS =
  "#x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF";

/** Matches code units that may be invalid. It also matches surrogates, which are valid only in pairs. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern exists to find control characters
const SUSPECT = /[\0-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]/;
const NOT_ALLOWED = /[^\t\n\r\u0020-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u;

/**
 * Whether every character of `text` is allowed. The first pattern is twice as fast as the exact one and rarely matches.
 */
export function hasAllowedCharacters(text: string): boolean {
  return !SUSPECT.test(text) || !NOT_ALLOWED.test(text);
}
