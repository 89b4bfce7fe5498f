/** Decodes text files as editors save them: UTF-8 or UTF-16, with a byte-order mark, with any line endings. */

declare const TextDecoder: new (encoding: string) => { decode(bytes: Uint8Array): string };

/** Decodes the bytes of a text file and normalises its line endings to LF. Throws if they are not valid text. */
export function decodeText(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  // NUL bytes never occur in UTF-8 text, but they do in UTF-16 without a byte-order mark.
  if (encoding === "utf-8" && bytes.includes(0))
    throw new Error("it is not valid UTF-8: save the file as UTF-8");
  const text = new TextDecoder(encoding).decode(bytes).replace(/\r\n?/g, "\n");
  // Invalid bytes are tolerated in a comment, but elsewhere they would silently change a name or a password.
  const line = text.split("\n").findIndex((each) => /^[^#]*\uFFFD/.test(each));
  if (line !== -1) throw new Error(`line ${line + 1} is not valid UTF-8: save the file as UTF-8`);
  return text;
}

/** Returns the encoding that the byte-order mark at the start of a file declares. Without a mark, it is UTF-8. */
export function encodingOf([first, second]: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
}

/**
 * Whether a file starts with the byte-order mark of UTF-32, or with two ASCII characters in UTF-16 without a mark.
 * Readers of lines must refuse such a file, because they pass bytes on without decoding them.
 */
export function hasUnsupportedEncoding(start: Uint8Array): boolean {
  const text = String.fromCharCode(...start.subarray(0, 4));
  return /^(?:\xff\xfe\0\0|\0\0\xfe\xff|(?:[^\0]\0){2}|(?:\0[^\0]){2})/.test(text);
}
