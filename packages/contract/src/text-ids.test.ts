/** Tests the rule for message group ids, slots and deduplication keys. */
import { expect, test } from "vitest";
import { isTextId } from "./text-ids.ts";

test("names in any script are accepted, with spaces, punctuation and emoji", () => {
  const names = ["müller", "Acme Inc", "<A & B>", "שלום", "👩\u200d💻", "字".repeat(128)];
  expect(names.filter((name) => !isTextId(name))).toEqual([]);
});

test("names that are empty, too long, or not plain text in a terminal or in XML are refused", () => {
  const names = ["", "x".repeat(129), "a\nb", "\u001b[2J", "\u009b", "\u202e", "\ud800", "\uffff"];
  expect(names.filter(isTextId)).toEqual([]);
});
