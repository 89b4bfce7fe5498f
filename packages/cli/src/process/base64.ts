/**
 * Provides the standard method `Uint8Array.prototype.toBase64` on the versions of Node that lack it. Without
 * it, the protobuf library encodes the bodies of a JSON response by appending one character at a time, which takes many
 * times the memory that the response budget has counted.
 */

interface Base64Options {
  readonly alphabet?: "base64" | "base64url";
  readonly omitPadding?: boolean;
}

/** Must be called before the process loads the protobuf library, which looks the method up once. */
export function provideBase64(): void {
  if (Object.hasOwn(Uint8Array.prototype, "toBase64")) return;
  Object.defineProperty(Uint8Array.prototype, "toBase64", {
    value: toBase64,
    writable: true,
    configurable: true,
  });
}

function toBase64(
  this: Uint8Array,
  { alphabet = "base64", omitPadding = false }: Base64Options = {},
): string {
  const text = Buffer.from(this.buffer, this.byteOffset, this.length).toString(alphabet);
  return omitPadding
    ? text.slice(0, Math.ceil((this.length * 4) / 3))
    : text.padEnd(4 * Math.ceil(this.length / 3), "=");
}
