/** Makes untrusted text safe to show in a terminal or on a web page. */

/** The control characters other than tabs and line breaks, and those that reorder bidirectional text. */
const DISPLAY_CONTROLS = /[^\P{Cc}\t\n\r]|\p{Bidi_Control}/gu;

/**
 * Replaces the characters that could run terminal commands or reorder the text around them with escapes such as
 * `\u202e`. JSON text keeps its value.
 */
export function escapeDisplayControls(text: string): string {
  return text.replace(
    DISPLAY_CONTROLS,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Returns at most `length` code units from the start of a text, without cutting a character such as an emoji in two. */
export function startOfText(text: string, length: number): string {
  if (text.length <= length) return text;
  const characters = new Intl.Segmenter("en").segment(text.slice(0, length + 2));
  return text.slice(0, characters.containing(length)?.index);
}
