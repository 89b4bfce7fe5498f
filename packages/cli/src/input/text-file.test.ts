/** Tests the decoding of text files in various encodings and with various line endings. */
import { describe, expect, it } from "vitest";
import { decodeText } from "./text-file.ts";

describe("a text file", () => {
  const text = "# é\nnodeId: 7\n";
  const utf16 = Buffer.from(`\ufeff${text}`, "utf16le");
  it.each([
    ["UTF-8", Buffer.from(text)],
    ["with a byte-order mark", Buffer.from(`\ufeff${text}`)],
    ["UTF-16", utf16],
    ["UTF-16, the other way round", Buffer.from(utf16).swap16()],
    ["of Windows", Buffer.from(text.replaceAll("\n", "\r\n"))],
    ["of an old Mac", Buffer.from(text.replaceAll("\n", "\r"))],
  ])("%s is read", (_, bytes) => {
    expect(decodeText(bytes)).toBe(text);
  });

  it("in an old code page is refused where that matters", () => {
    const latin = (lines: string): Uint8Array => Buffer.from(lines, "latin1");
    expect(decodeText(latin("# für alle\nnodeId: 7\n"))).toContain("nodeId: 7");
    expect(() => decodeText(latin("nodeId: 7\ntoken: Grüße\n"))).toThrow(
      "line 2 is no text in UTF-8: save it so",
    );
  });

  it("without a mark is not taken for what it isn't", () => {
    expect(() => decodeText(utf16.subarray(2))).toThrow("it is no text in UTF-8: save it so");
  });
});
