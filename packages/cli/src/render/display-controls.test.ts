/** Tests that no output format passes bidirectional or terminal controls on. */
import { expect, test } from "vitest";
import { renderJson, renderJsonLine } from "./json.ts";
import { renderPairs, renderTable } from "./table.ts";

const TEXT = "שלום\u202e\u2066\u200f\u009b";
const ESCAPED = "שלום\\u202e\\u2066\\u200f\\u009b";

test("tables and pairs escape bidirectional controls, and keep right-to-left letters", () => {
  expect(renderTable([{ title: "BODY" }], [[TEXT]])).toContain(ESCAPED);
  expect(renderPairs([[TEXT, TEXT]])).toBe(`${ESCAPED}  ${ESCAPED}\n`);
});

test("JSON output escapes bidirectional controls without changing the value", () => {
  for (const render of [renderJson, renderJsonLine]) {
    expect(render([TEXT])).toContain(ESCAPED);
    expect(JSON.parse(render([`\\${TEXT}`]))).toEqual([`\\${TEXT}`]);
  }
});
