/** Tests the errors of the console's membership API client. */
import { afterEach, expect, test, vi } from "vitest";
import { changeMember, planRemoval } from "./members.ts";

afterEach(() => {
  vi.unstubAllGlobals();
});

function rejection(status: number, body: object): Promise<void> {
  vi.stubGlobal("fetch", async () => Response.json(body, { status }));
  return changeMember({ action: "transfer", node: 2 });
}

test("a rejected membership request reports the reason", async () => {
  const late = { code: "UNAVAILABLE", message: "node 2 did not take over" };
  await expect(rejection(503, late)).rejects.toThrow("Node 2 did not take over.");
  const elsewhere = { code: "UNAVAILABLE", leader: "http://127.0.0.1:9325" };
  await expect(rejection(421, elsewhere)).rejects.toThrow(
    "This node could not forward the request to the leader. Try again.",
  );
});

test("a membership request whose response was lost has an unknown outcome", async () => {
  const late = { code: "OUTCOME_UNKNOWN", message: "the change is not decided yet" };
  await expect(rejection(503, late)).rejects.toMatchObject({ isOutcomeUnknown: true });
  await expect(rejection(409, late)).rejects.toMatchObject({ isOutcomeUnknown: false });
  vi.stubGlobal("fetch", () => Promise.reject(new DOMException("signal timed out")));
  const lost = { isOutcomeUnknown: true, message: "The node did not respond." };
  await expect(changeMember({ action: "remove", node: 2 })).rejects.toMatchObject(lost);
  await expect(planRemoval(2)).rejects.toMatchObject({ isOutcomeUnknown: false });
});
