/** Tests that the range assertions of `ByteWriter` are active in tests. */
import { expect, test } from "vitest";
import { ByteReader, ByteWriter } from "./bytes.ts";

test.each([
  ["u8", 2 ** 8],
  ["u16", 2 ** 16],
  ["u32", 2 ** 32],
] as const)("%s accepts only values from 0 to below %d", (name, end) => {
  const writer = new ByteWriter();
  for (const value of [-1, end, Number.NaN])
    expect(() => writer[name](value)).toThrow(`${name} out of range`);
  writer[name](end - 1);
  expect(new ByteReader(writer.view())[name]()).toBe(end - 1);
});

test("setU16 checks its value and not its position", () => {
  const writer = new ByteWriter();
  writer.raw(new Uint8Array(2 ** 17));
  writer.setU16(2 ** 16, 0);
  expect(() => writer.setU16(0, 2 ** 16)).toThrow("setU16 out of range");
});
