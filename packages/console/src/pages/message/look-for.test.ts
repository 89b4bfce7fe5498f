/** Tests finding a message with limited access rights. */
import { afterEach, expect, test, vi } from "vitest";
import { lookFor } from "./look-for.ts";

afterEach(() => {
  vi.unstubAllGlobals();
});

/** Finds a message in a cluster that explains it as a dead letter and fails every other call with `status`. */
function look(status: number): ReturnType<typeof lookFor> {
  const explained = { text: "it is a dead letter", sequence: "7", deadLetterQueue: "orders-dead" };
  vi.stubGlobal("fetch", async (address: string) =>
    address.endsWith("/ExplainMessage")
      ? Response.json(explained)
      : Response.json({ code: status === 403 ? "permission_denied" : "unavailable" }, { status }),
  );
  return lookFor("orders", "an-id", new AbortController().signal);
}

test("who may not see the dead letters learns that a message is one", async () => {
  const { explained, message } = await look(403);
  expect([explained.text, message]).toEqual(["it is a dead letter", undefined]);
  await expect(look(503)).rejects.toThrow();
});
