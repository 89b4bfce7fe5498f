/** Tests the choice of the destination for a redrive. */
import { create } from "@bufbuild/protobuf";
import { type PeekedMessage, PeekedMessageSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { wayBackOf } from "./dead-letter.ts";

/** A message that the cluster dead-lettered. */
const setAside = (deadLetterSource: string): PeekedMessage =>
  create(PeekedMessageSchema, { deadLetterSource });

/** A copy that a worker's handler sent to the dead-letter queue. */
function copy(from: string): PeekedMessage {
  const value = { case: "text", value: from } as const;
  return create(PeekedMessageSchema, { attributes: [{ name: "DeadLetterSource", value }] });
}

test("dead letters go back to where they came from, and never to another queue", () => {
  expect(wayBackOf([setAside("orders"), setAside("bills")])).toBeUndefined();
  expect(wayBackOf([copy("orders"), setAside("orders")])).toBe("orders");
  expect(wayBackOf([copy("orders"), copy("bills")])).toBeUndefined();
  expect(wayBackOf([setAside("bills"), copy("orders")])).toBeUndefined();
});
