/**
 * The rule for the names that users give to message groups, slots and deduplication keys. They appear in terminals, log
 * output and XML, so characters that control a display, or that XML cannot hold, are excluded. Names are compared
 * exactly, without Unicode normalization.
 */

/** In UTF-16 code units, which is how the state machine measures slots and group overrides. */
const LENGTH_MAX = 128;
/** Control characters, unpaired surrogates, line separators, bidirectional overrides, the BOM and two noncharacters. */
const EXCLUDED = /[\p{Cc}\p{Cs}\u2028-\u202e\u2066-\u2069\ufeff\ufffe\uffff]/u;

/** Describes the texts that `isTextId` accepts. */
export const TEXT_ID_FORM: string = `1 to ${LENGTH_MAX} characters without control characters`;

/** Whether the native API accepts a text as a message group id, a slot or a deduplication key. */
export function isTextId(text: string): boolean {
  return text.length >= 1 && text.length <= LENGTH_MAX && !EXCLUDED.test(text);
}
