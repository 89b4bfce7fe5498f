/**
 * Removes one layer of escapes from a text. The functions parse no document, so they also work on a truncated body and
 * on JSON inside another format. They leave an invalid escape as it is, and take linear time.
 */

const BACKSLASH_ESCAPE = /\\(?:u[\da-fA-F]{4}|U[\da-fA-F]{8}|x[\da-fA-F]{2}|["'\\/bfnrt])/g;
const CONTROLS: Readonly<Record<string, string>> = { b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" };
const XML_REFERENCE = /&(#\d{1,7}|#x[\da-fA-F]{1,6}|amp|lt|gt|quot|apos);/g;
const ENTITIES: Readonly<Record<string, string>> = {
  amp: "&",
  lt: "<",
  gt: ">",
  quot: '"',
  apos: "'",
};
const PERCENT_ESCAPES = /(?:%[\da-fA-F]{2})+/g;
const CODE_POINT_MAX = 0x10_ffff;

/** Returns one text for each kind of escape that `text` contains. Each result is shorter than `text`. */
export function unescapeOnce(text: string): readonly string[] {
  return [unescapeBackslashes(text), unescapeXml(text), unescapeUrl(text)].filter(
    (result) => result.length < text.length,
  );
}

/** Decodes the escapes of JSON, and those that YAML, Python's `repr` and PHP's `addslashes` add to them. */
function unescapeBackslashes(text: string): string {
  return text.replace(BACKSLASH_ESCAPE, (sequence) => {
    if (sequence.length === 2) return CONTROLS[sequence.charAt(1)] ?? sequence.charAt(1);
    return characterOf(Number.parseInt(sequence.slice(2), 16)) ?? sequence;
  });
}

function unescapeXml(text: string): string {
  return text.replace(
    XML_REFERENCE,
    (reference, name: string) =>
      ENTITIES[name] ?? characterOf(Number(`0${name.slice(1)}`)) ?? reference,
  );
}

function unescapeUrl(text: string): string {
  return text.replace(PERCENT_ESCAPES, (run) =>
    Buffer.from(run.replaceAll("%", ""), "hex").toString(),
  );
}

function characterOf(codePoint: number): string | undefined {
  return codePoint <= CODE_POINT_MAX ? String.fromCodePoint(codePoint) : undefined;
}
