/** Tests the bounds on the parameters of a Query protocol request. */
import { expect, test } from "vitest";
import { CallAborter } from "../../broker/call-signal.ts";
import { type ParameterNode, parameter, readParameters } from "./query-parameters.ts";

function read(form: string): ParameterNode {
  const head = { method: "POST", path: "/", query: "", header: () => undefined };
  return readParameters({
    body: Buffer.from(form),
    origin: "",
    signal: new CallAborter(),
    ...head,
  });
}

function formOf(count: number, name: (index: number) => string): string {
  return Array.from({ length: count }, (_, index) => `${name(index)}=1`).join("&");
}

test.each([
  ["empty parameters", "&".repeat(100_000)],
  ["name prefixes", formOf(9_000, (i) => `${i}.a.b.c.d.e.f.g.h.i`)],
  ["long names", formOf(20, (i) => `${"a".repeat(17_000)}${i}`)],
  ["parts in a name", `${"a.".repeat(10)}=1`],
  ["items in a list", formOf(10_001, (i) => `Tag.${i}`)],
])("a request with too many %s is rejected", (_, form) => {
  expect(() => read(form)).toThrow(/too many/);
});

test("plus signs in a long value become spaces", () => {
  expect(parameter(read(`Body=${"é+%2B".repeat(100)}`), "Body")).toBe("é +".repeat(100));
});
