/** Tests the explanations of mistakes in JSON and YAML. */
import { expect, test } from "vitest";
import { compileFilter } from "./filters/filter.ts";
import { describeUnusualSpace } from "./syntax-errors.ts";

test.each([
  ['{"a":["b"],}', "a trailing comma at column 11"],
  ['\uFEFF{\n  "a": [-1e+3, null,\n]}', "a trailing comma at line 2, column 20"],
  ['{"a,]\\"":["\u00a0//",]}', "a trailing comma at column 16"],
  ['{"a":\u00a0[1]}', "a no-break space or a similar character (U+00A0) at column 6"],
  ["{'a':[1]}", "a quote that is not a straight double quote at column 2"],
  ["{\u201ca\u201d:[1]}", "a quote that is not a straight double quote at column 2"],
  ['{"a":[paid]}', "text without double quotes at column 7"],
  ['{"a":[1]} // paid', "a comment at column 11"],
  ['{"a":[1] "b":[x]}', "expected ',' or '}' after property value at column 10"],
  ['{"a":', "a value or a closing bracket is missing"],
])("the error for the filter %j names %s", (filter, expected) => {
  expect(() => compileFilter(filter, "body")).toThrow(`the filter is not valid JSON: ${expected}`);
});

test("a non-breaking space in YAML is reported with its position, unless it is in a comment", () => {
  expect(describeUnusualSpace("a: 1 #\u00a0x")).toBeUndefined();
  expect(describeUnusualSpace("a: 1\nb:\u202f2")).toMatch(/^line 2 .*U\+202F.* column 3:/);
});
