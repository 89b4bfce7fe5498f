/** A minimal XML 1.0 writer for Query protocol responses: elements and escaped text. */

const ESCAPES: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  // XML parsers normalize a literal carriage return to a line feed, which would invalidate the body's digest.
  "\r": "&#xD;",
};

/** Matches characters that XML 1.0 forbids even when escaped, and unpaired surrogates. */
const FORBIDDEN =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern exists to find control characters
  /[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]|\p{Surrogate}/u;
const FORBIDDEN_ALL = new RegExp(FORBIDDEN, "gu");

/**
 * Escapes `text` as element content, replacing forbidden characters by U+FFFD. Text that is only white space is wrapped
 * in CDATA, because some clients would otherwise drop it as formatting.
 */
export function escapeText(text: string): string {
  if (/^[^\S\v\f]+$/.test(text)) {
    return text.replace(/[^\r]+/g, "<![CDATA[$&]]>").replaceAll("\r", "&#xD;");
  }
  const escaped = /[&<>"\r]/.test(text)
    ? text.replace(/[&<>"\r]/g, (character) => ESCAPES[character] ?? character)
    : text;
  return replaceForbidden(escaped);
}

/** Replaces every character that XML forbids by U+FFFD. */
export function replaceForbidden(text: string): string {
  return FORBIDDEN.test(text) ? text.replace(FORBIDDEN_ALL, "\ufffd") : text;
}

/** Writes `<name>…</name>`, or `<name/>` if `content` is empty. `content` must already be XML. */
export function element(name: string, content: string): string {
  return content === "" ? `<${name}/>` : `<${name}>${content}</${name}>`;
}
