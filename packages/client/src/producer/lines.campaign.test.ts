/** Tests line splitting across line endings, encodings and chunk boundaries. */
import { describe, expect, test } from "vitest";
import { LINE_BYTES_MAX, linesOf } from "./lines.ts";

async function* inPieces(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function read(input: string | Uint8Array, size = 3): Promise<string[]> {
  const lines: string[] = [];
  const bytes = typeof input === "string" ? Buffer.from(input) : input;
  for await (const line of linesOf(inPieces(bytes, size))) {
    lines.push(Buffer.from(line).toString("latin1"));
  }
  return lines;
}

const utf8 = (text: string): string => Buffer.from(text).toString("latin1");

describe("linesOf", () => {
  test.each([
    ["LF endings", "a\nbcdefg\n\nh\n", ["a", "bcdefg", "", "h"]],
    ["CR LF endings and no final ending", "a\r\nbcdefg\r\nh", ["a", "bcdefg", "h"]],
    ["a lone CR inside a line", "10%\r20%\r\nend\n", ["10%\r20%", "end"]],
    ["Unicode line separators inside a line", "a\u2028b\u0085c\n", [utf8("a\u2028b\u0085c")]],
    ["a byte-order mark", "\ufeffabc\nd\n", ["abc", "d"]],
    ["no bytes", "", []],
    ["fewer bytes than a byte-order mark", "a\n", ["a"]],
    ["no line ending", "a", ["a"]],
  ])("input with %s is split correctly at any chunk size", async (_, input, lines) => {
    for (const size of [1, 2, 3, 7, 1_000]) expect(await read(input, size)).toEqual(lines);
  });

  test("input whose lines end with CR alone is rejected", async () => {
    await expect(read("abc\rdefgh\r")).rejects.toThrow("end with CR alone");
  });

  test("lines in a legacy code page keep their bytes", async () => {
    const bytes = new Uint8Array([0xe9, 0x74, 0xe9, 0x0a, 0xff, 0x0a]);
    expect(await read(bytes)).toEqual(["\xe9t\xe9", "\xff"]);
  });

  test("UTF-16 is converted if it has a byte-order mark, and rejected otherwise", async () => {
    const text = Buffer.from("\ufeffété\r\n€\n", "utf16le");
    const expected = [utf8("été"), utf8("€")];
    expect(await read(text)).toEqual(expected);
    expect(await read(Buffer.from(text).swap16())).toEqual(expected);
    const unmarked = Buffer.from("abc\n", "utf16le");
    await expect(read(unmarked)).rejects.toThrow("UTF-16 without a byte-order mark");
    await expect(read(Buffer.from(unmarked).swap16())).rejects.toThrow("UTF-16 without");
    await expect(read(new Uint8Array([0xff, 0xfe, 0, 0, 97, 0, 0, 0]))).rejects.toThrow("UTF-32");
  });

  test("an endless line is rejected at the length limit", async () => {
    const piece = Buffer.alloc(LINE_BYTES_MAX / 8, "x");
    async function* endless(): AsyncGenerator<Uint8Array> {
      yield Buffer.from("a\n");
      for (;;) yield piece;
    }
    const lines = linesOf(endless());
    await lines.next();
    await expect(lines.next()).rejects.toThrow("line 2 has more than");
  });
});

test("a long first line is split correctly when its CR and LF arrive in different chunks", async () => {
  async function* pieces(): AsyncGenerator<Uint8Array> {
    yield Buffer.from(`${"a".repeat(1_100_000)}\r`);
    yield Buffer.from("\nb\r\nc\r\n");
  }
  const lengths: number[] = [];
  for await (const line of linesOf(pieces())) lengths.push(line.length);
  expect(lengths).toEqual([1_100_000, 1, 1]);
});
