/** Tests how the console reports the results of membership requests. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { changeMember, listMembers, planRemoval } from "./members.ts";
import { problemOf } from "./problem.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

/** Runs a call against a node that is not the leader, and returns its result or problem. */
async function outcomeOf(call: () => Promise<unknown>, respond: () => Response) {
  const status = {
    leader: 2,
    nodes: [{ id: 2, clientUrl: "http://leader:9324", version: "0.6.0" }],
  };
  vi.stubGlobal("location", { origin: "http://console" });
  vi.stubGlobal("fetch", async (url: URL) =>
    url.pathname.endsWith("/Status") ? Response.json(status) : respond(),
  );
  const outcome = call().catch(problemOf);
  await vi.advanceTimersByTimeAsync(60_000);
  return outcome;
}

const unavailable = (message: string) => (): Response =>
  Response.json({ code: "UNAVAILABLE", message }, { status: 503 });

test("a rejected membership request reports the reason", async () => {
  const transfer = () => changeMember({ action: "transfer", node: 2 });
  expect(await outcomeOf(transfer, unavailable("node 2 did not become leader"))).toMatchObject({
    message: "Node 2 did not become leader.",
    kind: "retry",
  });
});

test("a membership request is retried during an election", async () => {
  const responses = [unavailable("the cluster has no leader")()];
  const drain = () => changeMember({ action: "drain", node: 2, undo: false });
  expect(await outcomeOf(drain, () => responses.pop() ?? Response.json({}))).toBe("done");
});

test("a membership request whose responses are lost has an unknown outcome", async () => {
  const lose = (): never => {
    throw new TypeError("Failed to fetch");
  };
  const remove = () => changeMember({ action: "remove", node: 2 });
  expect(await outcomeOf(remove, lose)).toMatchObject({ kind: "unknown-outcome" });
  expect(await outcomeOf(() => planRemoval(2), lose)).toMatchObject({ kind: "retry" });
});

test("the list is unavailable, and not rejected, while the cluster has no leader", async () => {
  const list = () => listMembers(new AbortController().signal);
  expect(await outcomeOf(list, unavailable("the cluster has no leader"))).toEqual({
    kind: "unavailable",
  });
});
