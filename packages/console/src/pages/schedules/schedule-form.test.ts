/** Tests reading a schedule from its form. */
import { create } from "@bufbuild/protobuf";
import { ScheduleDefinitionSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { formWith } from "../../testing/form-data.ts";
import { attributesText, bodyText, definitionIn } from "./schedule-form.ts";

const BYTES = { case: "data", value: Uint8Array.of(0xff, 0) } as const;
const BEFORE = create(ScheduleDefinitionSchema, {
  message: {
    body: BYTES,
    traceHeader: "Root=1",
    attributes: [
      { name: "signature", type: "Binary", value: BYTES },
      { name: "note", type: "String", value: { case: "text", value: "two\nlines" } },
      { name: "size", type: "Number", value: { case: "text", value: "7" } },
    ],
  },
});
const SHOWN = {
  timing: "cron",
  cron: "0 3 * * *",
  body: bodyText(BEFORE.message),
  attributes: attributesText(BEFORE.message),
};

test("editing a schedule's timing keeps the parts of its message that the form cannot show", () => {
  const definition = definitionIn(formWith(SHOWN), BEFORE);
  if (typeof definition === "string") throw new Error(definition);
  expect(create(ScheduleDefinitionSchema, definition).message).toEqual(BEFORE.message);
});

test("an edited attribute of a schedule has the type that its line shows, and a removed one is gone", () => {
  expect(SHOWN.attributes).toBe(
    "signature (Binary): (binary data)\nnote: two lines\nsize (Number): 7",
  );
  expect(
    definitionIn(formWith({ ...SHOWN, body: "new", attributes: "note (Number): 8" }), BEFORE),
  ).toMatchObject({
    message: {
      body: { case: "text", value: "new" },
      attributes: [{ name: "note", type: "Number", value: { value: "8" } }],
    },
  });
});

test("a schedule without a valid timing is rejected with the reason", () => {
  expect(definitionIn(formWith({ ...SHOWN, cron: " " }))).toBe("Enter a cron expression.");
  expect(definitionIn(formWith({ ...SHOWN, timing: "everyMs", every: "0.5" }))).toContain(
    "Interval must be from 1 s",
  );
});
