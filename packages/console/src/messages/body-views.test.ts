/** Tests the JSON and hex views of message bodies. */
import { expect, test } from "vitest";
import { asHex, asJson, bodyOf } from "./body-views.ts";

const text = (value: string) => bodyOf({ case: "text", value });

test("JSON is indented without rounding large numbers", () => {
  const body = text('{"id":12345678901234567890,"a":[],"b":[1,{"c":"x, {y}: \\"z\\""}]}');
  expect(asJson(body)).toBe(
    [
      "{",
      '  "id": 12345678901234567890,',
      '  "a": [],',
      '  "b": [',
      "    1,",
      "    {",
      '      "c": "x, {y}: \\"z\\""',
      "    }",
      "  ]",
      "}",
    ].join("\n"),
  );
});

test("indenting deeply nested brackets keeps the output small", () => {
  const depth = 1_000;
  const shown = asJson(text("[".repeat(depth) + "]".repeat(depth)));
  expect(shown?.replaceAll(/\s/g, "")).toHaveLength(2 * depth);
  expect(shown?.length).toBeLessThan(100 * 2 * depth);
});

test("a body that is not a JSON object or array has no JSON view", () => {
  expect(
    [text("hello"), text("{half"), text("12"), bodyOf({ case: undefined })].map(asJson),
  ).toEqual([undefined, undefined, undefined, undefined]);
});

test("the hex view shows every byte and the printable characters", () => {
  expect(asHex(bodyOf({ case: "data", value: Uint8Array.of(0, 75, 81, 255) }))).toBe(
    `000000  00 4b 51 ff${" ".repeat(37)} .KQ.`,
  );
  expect(asHex(text("sixteen letters!+")).split("\n")).toHaveLength(2);
});
