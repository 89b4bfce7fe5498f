/** Decodes text files as editors save them: UTF-8 or UTF-16, with a byte-order mark, with any line endings. */

declare const TextDecoder: new (encoding: string) => { decode(bytes: Uint8Array): string };

/** Decodes the bytes of a text file and normalises its line endings to LF. Throws if they are not valid text. */
export function decodeText(bytes: Uint8Array): string {
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes).replace(/\r\n?/g, "\n");
  // Invalid bytes are tolerated in a comment, but elsewhere they would silently change a name or a password.
  const line = text.split("\n").findIndex((each) => /^[^#]*\uFFFD/.test(each));
  if (line !== -1) throw new Error(`line ${line + 1} is not valid UTF-8: save the file as UTF-8`);
  return text;
}

function encodingOf(bytes: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" {
  const [first, second] = bytes;
  if (first === 0xff && second === 0xfe) return "utf-16le";
  if (first === 0xfe && second === 0xff) return "utf-16be";
  // NUL bytes never occur in UTF-8 text, but they do in UTF-16 without a byte-order mark.
  if (bytes.includes(0)) throw new Error("it is not valid UTF-8: save the file as UTF-8");
  return "utf-8";
}
