/** Tests the current step of a message's timeline. */
import { create } from "@bufbuild/protobuf";
import { ExplainMessageResponseSchema, PeekedMessageSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { lifeOf } from "./life.ts";

/** Returns the text of the current step for a ready message with this explanation. */
function nowFor(reason: string, remainingMs?: bigint): string | undefined {
  const message = create(PeekedMessageSchema, { state: "ready" });
  const told = { reason, ...(remainingMs !== undefined && { remainingMs }) };
  const life = lifeOf(message, create(ExplainMessageResponseSchema, told), undefined);
  return life.find(({ when }) => when === "now")?.text;
}

test("a message is said to be there for workers only when they get it", () => {
  expect([nowFor("ready"), nowFor("behind")]).toEqual([
    "It can be received.",
    "It can be received.",
  ]);
  expect(["paused", "full", "blocked"].map((reason) => nowFor(reason))).toEqual(
    Array(3).fill("It is held back."),
  );
  expect(nowFor("blocked", 14_000n)).toBe("Held back for 14 s more.");
});
