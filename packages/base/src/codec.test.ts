/** Tests the bytes that each codec combinator writes, and the input that it rejects. */
import { expect, test } from "vitest";
import { ByteReader, toHex } from "./bytes.ts";
import {
  blob,
  bool,
  type Codec,
  copied,
  custom,
  decodeWith,
  encodeWith,
  list,
  mapped,
  nonZero,
  oneOf,
  optional,
  raw,
  repeated,
  struct,
  text,
  u8,
  u16,
  u32,
  u48,
  u53,
  union,
  zeroAs,
} from "./codec.ts";
import { nodeId } from "./ids.ts";

type Shape = { readonly kind: "point" } | { readonly kind: "line"; readonly length: number };

const SHAPE = union<Shape>({ point: [0, {}], line: [7, { length: u8 }] });
const DATA = Uint8Array.of(5, 6);

function testEncoding<T>(name: string, codec: Codec<T>, value: NoInfer<T>, hex: string): void {
  test(`${name} is encoded as ${hex}, and fails the reader when truncated`, () => {
    const bytes = encodeWith(codec, value);
    expect(toHex(bytes)).toBe(hex);
    const reader = new ByteReader(bytes);
    expect([codec.read(reader), reader.ok, reader.remaining]).toEqual([value, true, 0]);
    for (let end = 0; end < bytes.length; end++) {
      const truncated = new ByteReader(bytes, 0, end);
      codec.read(truncated);
      expect(truncated.ok).toBe(false);
    }
  });
}

testEncoding("a u32", u32, 258, "02010000");
testEncoding("a u48", u48, 2 ** 40, "000000000001");
testEncoding("a u53", u53, 2 ** 52, "0000000000001000");
testEncoding("a blob", blob, DATA, "020506");
testEncoding("a fixed number of bytes", raw(2), DATA, "0506");
testEncoding("a branded number", mapped(u16, nodeId, Number), nodeId(3), "0300");
testEncoding("an absent identifier", zeroAs(undefined, u16, nodeId), undefined, "0000");
testEncoding("an enum counted from 1", oneOf(["a", "b"], 1), "b", "02");
testEncoding("the undefined member of an enum", oneOf([undefined, "a"]), undefined, "00");
testEncoding("a list of optional values", list(u8, optional(u8), 2), [undefined, 0], "02000100");
testEncoding("a struct", struct({ z: text, a: bool }), { a: true, z: "x" }, "017801");
testEncoding("a variant without fields", SHAPE, { kind: "point" }, "00");
testEncoding("a variant with fields", SHAPE, { kind: "line", length: 9 }, "0709");

test.each([
  ["an identifier of 0", nonZero(u16, nodeId), [0, 0]],
  ["an enum value below the first", oneOf(["a"], 1), [0]],
  ["an enum value after the last", oneOf(["a"], 1), [2]],
  ["an unknown tag", SHAPE, [1]],
  ["a count above the maximum", list(u8, u8, 1), [2, 0, 0]],
  ["a count far beyond the input", list(u32, u8), [255, 255, 255, 255, 1]],
  ["an incomplete last item", repeated(u16), [1, 0, 2]],
  ["a value that a hand-written decoder rejects", custom(u8.write, () => undefined), [1]],
])("%s fails the reader", (_name, codec, bytes) => {
  const reader = new ByteReader(Uint8Array.from(bytes));
  expect([codec.read(reader), reader.ok]).toEqual([undefined, false]);
});

test("trailing bytes are rejected unless the codec reads to the end", () => {
  expect(decodeWith(u8, DATA)).toBeUndefined();
  expect(decodeWith(repeated(u8), DATA)).toEqual([5, 6]);
  expect(decodeWith(raw(), DATA)).toEqual(DATA);
});

test("decoded bytes share the input's memory unless they are declared as copied", () => {
  const input = DATA.slice();
  const decoded = decodeWith(struct({ shared: raw(1), own: copied(raw(1)) }), input);
  input.fill(0);
  expect(decoded).toEqual({ shared: Uint8Array.of(0), own: Uint8Array.of(6) });
});

test.each([1, 256])("a union cannot be declared with the tags 1 and %d", (tag) => {
  expect(() => union<Shape>({ point: [1, {}], line: [tag, { length: u8 }] })).toThrow("distinct");
});

test("peeking consumes nothing and does not look past the reader's end", () => {
  const reader = new ByteReader(DATA, 0, 1);
  expect([reader.peek(), reader.u8(), reader.peek(), reader.ok]).toEqual([5, 5, 0, true]);
});
