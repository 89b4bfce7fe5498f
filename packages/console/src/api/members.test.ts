/** Tests the errors of the console's membership API client. */
import { afterEach, expect, test, vi } from "vitest";
import { orderMembers, planRemoval } from "./members.ts";

afterEach(() => {
  vi.unstubAllGlobals();
});

function refusal(status: number, told: object): Promise<void> {
  vi.stubGlobal("fetch", async () => Response.json(told, { status }));
  return orderMembers({ action: "transfer", node: 2 });
}

test("an order that was not done says why", async () => {
  const late = { code: "UNAVAILABLE", message: "node 2 did not take over" };
  await expect(refusal(503, late)).rejects.toThrow("Node 2 did not take over.");
  const elsewhere = { code: "UNAVAILABLE", leader: "http://127.0.0.1:9325" };
  await expect(refusal(421, elsewhere)).rejects.toThrow("Another node leads now: ask it.");
});

test("an order whose answer was lost may have been carried out", async () => {
  const late = { code: "OUTCOME_UNKNOWN", message: "the change is not decided yet" };
  await expect(refusal(503, late)).rejects.toMatchObject({ isUndecided: true });
  await expect(refusal(409, late)).rejects.toMatchObject({ isUndecided: false });
  vi.stubGlobal("fetch", () => Promise.reject(new DOMException("signal timed out")));
  const lost = { isUndecided: true, message: "The node did not answer." };
  await expect(orderMembers({ action: "remove", node: 2 })).rejects.toMatchObject(lost);
  await expect(planRemoval(2)).rejects.toMatchObject({ isUndecided: false });
});
