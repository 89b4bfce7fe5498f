/** Tests finding a message with limited access rights. */
import { afterEach, expect, test, vi } from "vitest";
import { findMessage } from "./find-message.ts";

afterEach(() => {
  vi.unstubAllGlobals();
});

/** Finds a message in a cluster that explains it as a dead letter and fails every other call with `status`. */
function find(status: number): ReturnType<typeof findMessage> {
  const explained = { text: "it is a dead letter", sequence: "7", deadLetterQueue: "orders-dead" };
  vi.stubGlobal("fetch", async (address: string) =>
    address.endsWith("/ExplainMessage")
      ? Response.json(explained)
      : Response.json({ code: status === 403 ? "permission_denied" : "unavailable" }, { status }),
  );
  return findMessage("orders", "an-id", new AbortController().signal);
}

test("a user without access to the dead-letter queue still learns that a message was dead-lettered", async () => {
  const { explained, message } = await find(403);
  expect([explained.text, message]).toEqual(["it is a dead letter", undefined]);
  await expect(find(503)).rejects.toThrow();
});
