/** Tests that the console shows the content of a message exactly, and obeys none of its control characters. */
import { create } from "@bufbuild/protobuf";
import { MessageAttributeSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { Fact } from "../components/fact.tsx";
import { FilterText } from "../components/filter-text.tsx";
import { markupOf } from "../testing/markup.ts";
import { excerpt } from "../text/format.ts";
import { AttributeFacts } from "./attribute-facts.tsx";
import { MessageBody } from "./message-body.tsx";

test("bodies, attributes and filters show a bidirectional control as an escape", () => {
  const value = "invoice\u202efdp.exe";
  const message = { body: { case: "text", value }, bodyLength: 17, isLost: false } as const;
  for (const markup of [
    markupOf(MessageBody, { message, name: "id" }),
    markupOf(Fact, { name: value, children: value }),
    markupOf(FilterText, { filter: JSON.stringify({ file: [value] }), filterScope: "body" }),
  ]) {
    expect(markup).toContain("invoice\\u202efdp.exe");
    expect(markup).not.toContain("\u202e");
  }
});

test("attributes show their types, binary values and carriage returns", () => {
  const attributes = [
    {
      name: "a",
      type: "Binary.gz",
      value: { case: "data", value: Uint8Array.of(255, 0) },
    } as const,
    { name: "b", type: "String", value: { case: "text", value: "x  y\r\n" } } as const,
  ].map((each) => create(MessageAttributeSchema, each));
  const markup = markupOf(AttributeFacts, { attributes });
  for (const text of ["/wA=", "Binary.gz in Base64", "x  y\\u000d\n"])
    expect(markup).toContain(text);
});

test("an incomplete body is never offered as a whole one", () => {
  const message = { body: { case: "text", value: "ab" }, bodyLength: 3, isLost: false } as const;
  const markup = markupOf(MessageBody, { message, name: "id", whyCut: "It is gone." });
  expect(markup).toContain("Download start");
  expect(markup).toContain("Only the first 2 B are available. It is gone.");
});

test("an excerpt never ends within an emoji", () => {
  for (let length = 156; length < 160; length++)
    expect(excerpt(`${"x".repeat(length)}👩\u200d💻`)).toBe("x".repeat(length));
  expect(excerpt(`${"x".repeat(158)}🙂!`)).toMatch(/🙂$/u);
});
