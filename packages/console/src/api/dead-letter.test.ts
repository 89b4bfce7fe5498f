/** Tests a dead letter's failure reason, and the choice of the destination for a redrive. */
import { create } from "@bufbuild/protobuf";
import { type PeekedMessage, PeekedMessageSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { failureOf, redriveDestinationOf } from "./dead-letter.ts";

/** A message that the cluster dead-lettered. */
const deadLettered = (deadLetterSource: string): PeekedMessage =>
  create(PeekedMessageSchema, { deadLetterSource });

/** A copy that a worker's handler sent to the dead-letter queue. */
function handlerCopy(from: string): PeekedMessage {
  const value = { case: "text", value: from } as const;
  return create(PeekedMessageSchema, { attributes: [{ name: "DeadLetterSource", value }] });
}

test("a redrive gets an explicit destination only if all dead letters came from that queue", () => {
  expect(redriveDestinationOf([deadLettered("orders"), deadLettered("bills")])).toBeUndefined();
  expect(redriveDestinationOf([handlerCopy("orders"), deadLettered("orders")])).toBe("orders");
  expect(redriveDestinationOf([handlerCopy("orders"), handlerCopy("bills")])).toBeUndefined();
  expect(redriveDestinationOf([deadLettered("bills"), handlerCopy("orders")])).toBeUndefined();
});

test("a recorded failure takes precedence over the reason in an attribute, as on the command line", () => {
  const attributes = [{ name: "DeadLetterReason", value: { case: "text", value: "old" } as const }];
  expect(failureOf(create(PeekedMessageSchema, { attributes }))).toBe("old");
  expect(failureOf(create(PeekedMessageSchema, { attributes, lastFailure: "new" }))).toBe("new");
});
