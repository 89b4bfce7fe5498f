/** Tests timeouts, elections and unreachable nodes in the membership commands. */
import type { RequestListener } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";
import { startAdminNode } from "../../testing/http-node.ts";

test.each<[string, RequestListener]>([
  ["never responds", () => undefined],
  ["stalls in the middle of its response", (_, response) => void response.write("{")],
])("cluster nodes times out when the leader %s", async (_, handler) => {
  const { url: clientUrl, close } = await startAdminNode(handler);
  onTestFinished(close);
  const t = setUp();
  const { code, err } = await t.run("cluster", "nodes", "-e", clientUrl, "--timeout", "2s");
  expect(code).toBe(4);
  expect(err).toContain(`DEADLINE_EXCEEDED: ${clientUrl} did not respond in time\n`);
});

test("the error for an unreachable endpoint names its address and the cause", async () => {
  const { url: clientUrl, close } = await startAdminNode(() => undefined);
  close();
  // Warm up fetch, whose first call in a process is slow.
  await fetch(clientUrl).catch(() => undefined);
  const t = setUp();
  const { code, err } = await t.run("cluster", "nodes", "-e", clientUrl, "--timeout", "1s");
  expect(code).toBe(4);
  expect(err).toContain(`${clientUrl} is unreachable: connect ECONNREFUSED`);
});

test("cluster invite --follow exits with 5 when the invitation expires", async () => {
  const { url: clientUrl, close } = await startAdminNode((request, response) => {
    const invitation = { token: "kqj_x", nodeId: 4, endsMs: 1_800_000_000_000 };
    response.end(
      JSON.stringify(request.url?.endsWith("/InviteMember") ? invitation : { nodes: [] }),
    );
  });
  onTestFinished(close);
  let nowMs = 0;
  const t = setUp({
    nowMs: () => {
      nowMs += 40_000;
      return nowMs;
    },
  });
  const flags = ["-e", clientUrl, "--follow", "--expires", "1m"];
  const { code, err } = await t.run("cluster", "invite", ...flags);
  expect(code).toBe(5);
  expect(err).toContain("waiting for node 4 to join\n");
  expect(err).toContain("the invitation expired before node 4 joined");
});

test.each([
  [503, { code: "UNAVAILABLE", message: "the cluster has no leader: retry later" }],
  [503, { code: "OUTCOME_UNKNOWN", message: "the membership change is not committed yet" }],
  [504, { code: "OUTCOME_UNKNOWN", message: "node 1 did not respond to the forwarded request" }],
])("cluster remove is retried after HTTP %i with %j during an election", async (status, body) => {
  let attempts = 0;
  const { url: clientUrl, close } = await startAdminNode((request, response) => {
    if (request.url?.endsWith("/ListMembers") === true) response.end('{"nodes":[{"id":1}]}');
    else if (++attempts <= 2) response.writeHead(status).end(JSON.stringify(body));
    else response.end(JSON.stringify({ votersAfter: 2, mayFailAfter: 0 }));
  });
  onTestFinished(close);
  const t = setUp();
  const result = await t.run("cluster", "remove", "1", "-e", clientUrl);
  expect(result).toMatchObject({ code: 0, out: expect.stringContaining("removed node 1") });
});

/** Starts a stub that keeps the removal of node 4 pending until it has reported `plans`, one per request. */
async function startRemoval(plans: readonly object[]): Promise<string> {
  let reported = 0;
  const { url, close } = await startAdminNode((request, response) => {
    const message = "node 4 is being removed, but it still has replicas of 2 groups";
    if (request.url?.endsWith("/GetPlan") === true)
      response.end(JSON.stringify(plans[reported++] ?? {}));
    else if (reported > plans.length) response.end(JSON.stringify({ votersAfter: 3 }));
    else response.writeHead(503).end(JSON.stringify({ code: "UNAVAILABLE", message }));
  });
  onTestFinished(close);
  return url;
}

const MOVE = { kind: "move", from: 4, to: 1 };

test("cluster remove reports how many replicas are left to move", async () => {
  const url = await startRemoval([
    { running: [MOVE], next: [MOVE, { kind: "move", from: 2, to: 3 }] },
    { next: [MOVE], stopped: true },
  ]);
  const { code, err } = await setUp().run("cluster", "remove", "4", "-e", url);
  expect(code).toBe(0);
  expect(err.split("\n")).toEqual([
    "node 4 is being removed: 2 replicas left to move",
    "node 4 is being removed: 1 replica left to move; the planner is stopped: run kqueuey cluster plan --resume",
    "",
  ]);
});

test("cluster remove stops waiting for the replicas after --timeout", async () => {
  const url = await startRemoval(Array.from({ length: 1_000 }, () => ({ running: [MOVE] })));
  const { code, err } = await setUp().run("cluster", "remove", "4", "-e", url, "--timeout", "2s");
  expect(code).toBe(4);
  expect(err).toContain("it still has replicas of 2 groups");
});
