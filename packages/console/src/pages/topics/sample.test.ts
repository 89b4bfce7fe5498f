/** Tests the trial of a message against a topic's filters. */
import { expect, test } from "vitest";
import { trySample } from "./sample.tsx";

test.each([
  [
    "{}",
    "amount (Number): abc",
    "Attribute amount has the type Number, but its value is not a number.",
  ],
  ["{}", "source: shop\nsource: app", "Attribute source appears more than once."],
  ["", "source: shop", "The body is empty; it must have at least one byte."],
])("the body %j with the attributes %j gets the error of a publish", (body, attributes, error) => {
  expect(trySample({ body, attributes }, [])).toBe(error);
});
