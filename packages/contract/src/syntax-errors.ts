/**
 * Explains the usual mistakes in JSON and YAML that people type or paste, with their positions. The parsers' own
 * messages rarely name the cause. No explanation quotes the text, which may contain secrets.
 */

/** Characters that look like a space or like nothing, but that JSON and YAML do not treat as white space. */
const UNUSUAL_SPACE = /[\u00a0\u2000-\u200d\u202f\u2060\u3000]/;
const JSON_WORDS = ["true", "false", "null"];

/** Describes the first non-breaking space or similar character of a YAML file outside its comments. */
export function describeUnusualSpace(text: string): string | undefined {
  for (const [at, line] of text.split("\n").entries()) {
    const found = UNUSUAL_SPACE.exec(line.split("#", 1).join(""));
    if (found === null) continue;
    return `line ${at + 1} has ${nameOfSpace(found[0])} in column ${found.index + 1}: replace it with a plain space`;
  }
  return undefined;
}

/** Explains why `JSON.parse` has thrown `error` for `text`. */
export function describeJsonError(text: string, error: unknown): string {
  // V8 reports a position for most errors. The text after it cannot be divided into tokens reliably.
  const [, reason, position] =
    /^SyntaxError: (.*?)(?: in JSON)? at position (\d+)[^"]*$/.exec(String(error)) ?? [];
  const end = position === undefined ? text.length : Number(position);
  const tokens = /"|,(?=\s*[\]}])|\/[/*]|[\w$.+-]+|[^ \t\r\n{}[\]:,]/g;
  for (let found = tokens.exec(text); found !== null; found = tokens.exec(text)) {
    if (found.index > end) break;
    if (found[0] === '"') tokens.lastIndex = endOfString(text, found.index);
    const mistake = mistakeOf(found[0]);
    if (mistake !== undefined) return `${mistake} at ${positionOf(text, found.index)}`;
  }
  if (reason === undefined) return "a value or a closing bracket is missing";
  return `${reason.charAt(0).toLowerCase()}${reason.slice(1)} at ${positionOf(text, end)}`;
}

function nameOfSpace(character: string): string {
  const code = character.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0");
  return `a no-break space or a similar character (U+${code})`;
}

/** Returns the offset after the string whose opening quote is at `start`. */
function endOfString(text: string, start: number): number {
  let at = start + 1;
  while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
  return at + 1;
}

function mistakeOf(token: string): string | undefined {
  if (/^["\d-]/.test(token) || JSON_WORDS.includes(token)) return undefined;
  if (token === ",") return "a trailing comma";
  if (token === "//" || token === "/*") return "a comment";
  if (UNUSUAL_SPACE.test(token)) return nameOfSpace(token);
  if (/['\u2018-\u201e]/.test(token)) return "a quote that is not a straight double quote";
  return /^[\w$]/.test(token) ? "text without double quotes" : "an unexpected character";
}

/** Omits the line if there is only one, because that text may itself be a line of a file. */
function positionOf(text: string, offset: number): string {
  const before = text.slice(0, offset);
  const column = `column ${offset - before.lastIndexOf("\n")}`;
  return text.includes("\n") ? `line ${before.split("\n").length}, ${column}` : column;
}
