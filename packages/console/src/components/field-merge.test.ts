/** Tests the three-way merge of edit forms. */
import { expect, test } from "vitest";
import { formWith } from "../testing/form-data.ts";
import { fieldOf, mergeFields, type RenderedForm } from "./field-merge.ts";

type Values = Readonly<Record<string, string>>;

const OPENED = { rate: "10/s", burst: "10", delay: "5", "delay-unit": "s", strict: "on" };
const { strict: _, ...UNCHECKED } = OPENED;

function rendered(values: Values): RenderedForm {
  const names = [...Object.keys(values).map(fieldOf), "strict"];
  const fields = new Map(names.map((name) => [name, { label: name, text: values[name] ?? "" }]));
  return { values: formWith(values), fields };
}

function merge(typed: Values, current: Values, base = rendered(OPENED)): Values | string {
  const result = mergeFields(base, formWith(typed), rendered(current));
  if (result.kind === "unchanged") return result.kind;
  if (result.kind !== "merged") return result.text;
  return Object.fromEntries([...result.values].map(([name, value]) => [name, String(value)]));
}

test("an untouched form writes nothing, whatever has changed elsewhere", () => {
  expect(merge(OPENED, { ...OPENED, rate: "1/s" })).toBe("unchanged");
});

test("changes to different fields are both kept, including a cleared checkbox", () => {
  const both = { ...UNCHECKED, rate: "1/s" };
  expect(merge({ ...OPENED, rate: "1/s" }, UNCHECKED)).toEqual(both);
  expect(merge(UNCHECKED, { ...OPENED, rate: "1/s" })).toEqual(both);
});

test("changes to the same field conflict, unless they agree", () => {
  const typed = { ...OPENED, rate: "1/s" };
  expect(merge(typed, { ...OPENED, rate: "2/s" })).toContain("“rate” is now “2/s”");
  expect(merge(typed, { ...OPENED, rate: "" })).toContain("“rate” is now empty");
  expect(merge(typed, typed)).toEqual(typed);
});

test("the number and the unit of a duration are never taken from different sides", () => {
  expect(merge({ ...OPENED, delay: "6" }, { ...OPENED, "delay-unit": "h" })).toContain("Conflict");
});

test("after a conflict, the user's value overwrites only the value that was shown", () => {
  const [typed, current] = [
    { ...OPENED, rate: "1/s" },
    { ...OPENED, rate: "2/s", burst: "7" },
  ];
  const conflict = mergeFields(rendered(OPENED), formWith(typed), rendered(current));
  if (conflict.kind !== "conflict") throw new Error(conflict.kind);
  expect(merge(typed, current, conflict.base)).toEqual({ ...current, rate: "1/s" });
  expect(merge(OPENED, current, conflict.base)).toEqual({ ...current, rate: "10/s" });
  expect(merge(typed, { ...current, rate: "3/s" }, conflict.base)).toContain("is now “3/s”");
});

test("a change to a field that the stored value no longer has is refused", () => {
  const { rate: _rate, ...current } = OPENED;
  expect(merge({ ...OPENED, rate: "1/s" }, current)).toContain("“rate” no longer applies");
});
