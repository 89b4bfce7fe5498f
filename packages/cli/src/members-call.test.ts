/** Tests timeouts and unreachable leaders in the membership commands. */
import type { RequestListener } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { setUp } from "./testing/command-line.ts";
import { startHttpNode } from "./testing/http-node.ts";

test.each<[string, RequestListener]>([
  ["never answers", () => undefined],
  ["stops in the middle of its answer", (_, response) => void response.write("{")],
])("a command ends when its time is up though the leader %s", async (_, answer) => {
  const { url: clientUrl, close } = await startHttpNode(answer);
  onTestFinished(close);
  const t = setUp();
  const about = { role: "leader", peerAddress: "", appliedIndex: 1, healthy: true } as const;
  const nodes = [{ ...about, id: 1, clientUrl, conditions: [] }];
  t.cluster.status = { ...t.cluster.status, leader: 1, nodes };
  const { code, err } = await t.run("cluster", "nodes", "--timeout", "300ms");
  expect(code).toBe(4);
  expect(err).toContain(`DEADLINE_EXCEEDED: ${clientUrl} did not answer in time\n`);
});

test("a leader that can't be reached from here is named, with the reason", async () => {
  const { url: clientUrl, close } = await startHttpNode(() => undefined);
  close();
  // Warm up fetch, whose first call in a process is slow.
  await fetch(clientUrl).catch(() => undefined);
  const t = setUp();
  const about = { role: "leader", peerAddress: "", appliedIndex: 1, healthy: true } as const;
  const nodes = [{ ...about, id: 1, clientUrl, conditions: [] }];
  t.cluster.status = { ...t.cluster.status, leader: 1, nodes };
  const { code, err } = await t.run("cluster", "nodes", "--timeout", "1s");
  expect(code).toBe(4);
  expect(err).toContain(`${clientUrl} leads, and gives no answer here: Error: connect`);
});

test("who waits for a node to join ends when its invitation has run out", async () => {
  const { url: clientUrl, close } = await startHttpNode((request, response) => {
    const invitation = { token: "kqj_x", nodeId: 4, endsMs: 1_800_000_000_000 };
    response.end(JSON.stringify(request.method === "POST" ? invitation : { nodes: [] }));
  });
  onTestFinished(close);
  let nowMs = 0;
  const t = setUp({
    nowMs: () => {
      nowMs += 40_000;
      return nowMs;
    },
  });
  const about = { role: "leader", peerAddress: "", appliedIndex: 1, healthy: true } as const;
  const nodes = [{ ...about, id: 1, clientUrl, conditions: [] }];
  t.cluster.status = { ...t.cluster.status, leader: 1, nodes };
  const { code, err } = await t.run("cluster", "invite", "--follow", "--expires", "1m");
  expect(code).toBe(5);
  expect(err).toContain("waiting for node 4 to join\n");
  expect(err).toContain("the invitation has run out, and node 4 did not join");
});
