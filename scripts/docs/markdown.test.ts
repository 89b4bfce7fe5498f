/** Tests the formatting of the generated reference. */
import { expect, test } from "vitest";
import { duration, size, table, withSections } from "./markdown.ts";

test("a size is printed in the largest unit that keeps it exact", () => {
  expect([0, 1_500, 65_536, 2 ** 30].map(size)).toEqual([
    "0 bytes",
    "1,500 bytes",
    "64 KiB",
    "1 GiB",
  ]);
});

test("a duration is never rounded up", () => {
  expect([50, 60_000, 119_999, 2 ** 32 - 1].map(duration)).toEqual([
    "50 ms",
    "1 minute",
    "1.9 minutes",
    "49.7 days",
  ]);
});

test("a vertical bar in a cell does not start another column", () => {
  expect(table(["Value"], [["a|b"]])).toBe("| Value |\n|---|\n| a\\|b |");
});

test("a generated section replaces only the text between its markers", () => {
  const page = (text: string): string =>
    `before\n<!-- limits: written by npm run docs -->\n\n${text}\n\n<!-- end of limits -->\nafter`;
  expect(withSections({ limits: "new" })(page("old"))).toBe(page("new"));
  expect(() => withSections({ alerts: "new" })(page("old"))).toThrow("lacks the markers");
});
