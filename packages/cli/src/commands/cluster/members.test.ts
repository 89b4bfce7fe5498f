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
  const { url: clientUrl, close } = await startAdminNode((_, response) => {
    attempts += 1;
    if (attempts <= 2) response.writeHead(status).end(JSON.stringify(body));
    else response.end(JSON.stringify({ votersAfter: 2, mayFailAfter: 0 }));
  });
  onTestFinished(close);
  const t = setUp();
  const result = await t.run("cluster", "remove", "1", "-e", clientUrl);
  expect(result).toMatchObject({ code: 0, out: expect.stringContaining("removed node 1") });
});
