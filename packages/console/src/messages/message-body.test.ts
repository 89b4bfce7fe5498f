/** Tests that the console shows the bidirectional controls in a message instead of obeying them. */
import { expect, test } from "vitest";
import { Fact } from "../components/fact.tsx";
import { FilterText } from "../components/filter-text.tsx";
import { markupOf } from "../testing/markup.ts";
import { MessageBody } from "./message-body.tsx";

test("bodies, attributes and filters show a bidirectional control as an escape", () => {
  const value = "invoice\u202efdp.exe";
  const message = { body: { case: "text", value }, bodyLength: 17, isLost: false } as const;
  for (const markup of [
    markupOf(MessageBody, { message }),
    markupOf(Fact, { name: value, children: value }),
    markupOf(FilterText, { filter: JSON.stringify({ file: [value] }), filterScope: "body" }),
  ]) {
    expect(markup).toContain("invoice\\u202efdp.exe");
    expect(markup).not.toContain("\u202e");
  }
});
