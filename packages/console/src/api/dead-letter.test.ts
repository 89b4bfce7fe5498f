/** Tests a dead letter's failure reason. */
import { create } from "@bufbuild/protobuf";
import { PeekedMessageSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { failureOf } from "./dead-letter.ts";

test("a recorded failure takes precedence over the reason in an attribute, as on the command line", () => {
  const attributes = [{ name: "DeadLetterReason", value: { case: "text", value: "old" } as const }];
  expect(failureOf(create(PeekedMessageSchema, { attributes }))).toBe("old");
  expect(failureOf(create(PeekedMessageSchema, { attributes, lastFailure: "new" }))).toBe("new");
});
