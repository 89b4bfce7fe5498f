/** Tests reading numbers from form fields. */
import { expect, test } from "vitest";
import { numberIn } from "./form.tsx";

test("numbers are parsed with a comma as the thousands or decimal separator", () => {
  const read = (text: string): number => {
    const form = new FormData();
    form.set("number", text);
    return numberIn(form, "number");
  };
  expect(["1000", "1,000", "1,234,567", "1,5", "0.5", "0,500", " 7 "].map(read)).toEqual([
    1_000, 1_000, 1_234_567, 1.5, 0.5, 0.5, 7,
  ]);
  expect(["", "many", "1,2,3"].map(read)).toEqual([Number.NaN, Number.NaN, Number.NaN]);
});
