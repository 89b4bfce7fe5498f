/** Tests the decoding of text files in various encodings and with various line endings. */
import { describe, expect, it } from "vitest";
import { decodeText } from "./text-file.ts";

describe("decodeText", () => {
  const text = "# é\nnodeId: 7\n";
  const utf16 = Buffer.from(`\ufeff${text}`, "utf16le");
  it.each([
    ["UTF-8", Buffer.from(text)],
    ["UTF-8 with a byte-order mark", Buffer.from(`\ufeff${text}`)],
    ["UTF-16", utf16],
    ["big-endian UTF-16", Buffer.from(utf16).swap16()],
    ["CRLF line endings", Buffer.from(text.replaceAll("\n", "\r\n"))],
    ["CR line endings", Buffer.from(text.replaceAll("\n", "\r"))],
  ])("a text file is decoded: %s", (_, bytes) => {
    expect(decodeText(bytes)).toBe(text);
  });

  it("Latin-1 bytes are rejected, except in comments", () => {
    const latin = (lines: string): Uint8Array => Buffer.from(lines, "latin1");
    expect(decodeText(latin("# für alle\nnodeId: 7\n"))).toContain("nodeId: 7");
    expect(() => decodeText(latin("nodeId: 7\ntoken: Grüße\n"))).toThrow(
      "line 2 is not valid UTF-8: save the file as UTF-8",
    );
  });

  it("UTF-16 without a byte-order mark is rejected", () => {
    expect(() => decodeText(utf16.subarray(2))).toThrow(
      "it is not valid UTF-8: save the file as UTF-8",
    );
  });
});
