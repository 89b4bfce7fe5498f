/** UTF-8 conversion using `TextEncoder` and `TextDecoder`, which both Node and browsers provide. */
declare const TextEncoder: new () => {
  encode(text: string): Uint8Array;
  encodeInto(text: string, bytes: Uint8Array): { written: number };
};
declare const TextDecoder: new (
  label: string,
  options: { fatal: boolean; ignoreBOM: boolean },
) => { decode(bytes: Uint8Array): string };

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const scratch = new Uint8Array(4_096);

/** The UTF-8 bytes of `text`; a lone surrogate becomes U+FFFD. */
export function encodeUtf8(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Like `encodeUtf8`, but the bytes are valid only until the next call. That saves most texts a buffer of their own. */
export function encodeUtf8Transiently(text: string): Uint8Array {
  if (3 * text.length > scratch.length) return encodeUtf8(text);
  return scratch.subarray(0, encoder.encodeInto(text, scratch).written);
}

/** Decodes UTF-8 `bytes`. Returns undefined if they are not valid UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  if (bytes.length <= SHORT) {
    const text = decodeAscii(bytes);
    if (text !== undefined) return text;
  }
  try {
    return decoder.decode(bytes);
  } catch {
    return undefined;
  }
}

/** Up to this length, a plain loop is as fast as `TextDecoder`. Beyond it, V8 would concatenate by building a rope. */
const SHORT = 12;

function decodeAscii(bytes: Uint8Array): string | undefined {
  let text = "";
  for (const byte of bytes) {
    if (byte > 0x7f) return undefined;
    text += String.fromCharCode(byte);
  }
  return text;
}
