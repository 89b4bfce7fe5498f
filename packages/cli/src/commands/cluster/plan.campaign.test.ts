/** Tests the requests and the output of `kqueuey cluster plan`. */
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";
import { startAdminNode } from "../../testing/http-node.ts";

/** Runs the command against a node that responds with `plan`. Also returns the node's requests. */
async function run(plan: object, ...args: string[]) {
  const requests: string[] = [];
  const { url, close } = await startAdminNode((request, response) => {
    void text(request).then((body) => {
      requests.push(`${request.url?.split("/").at(-1)} ${body}`);
      response.end(JSON.stringify(plan));
    });
  }, 1);
  onTestFinished(close);
  const t = setUp({ env: { KQUEUEY_ENDPOINT: url } });
  return { ...(await t.run("cluster", "plan", ...args)), requests };
}

test("cluster plan lists the steps in progress before those that follow", async () => {
  const [running, next] = ["first", "second"].map((description) => [{ description }]);
  const { out, requests } = await run({ hasGroups: true, replicas: 3, running, next });
  expect(requests).toEqual(["GetPlan {}"]);
  expect(out).toBe(
    "replication factor 3; the planner is running\n\nin progress:\n  first\n\nnext:\n  second\n",
  );
});

test("cluster plan says what happens to a node that is down, instead of that nothing is planned", async () => {
  const [down, later] = ["node 2 is down", "move"].map((description) => [{ description }]);
  const { out } = await run({ hasGroups: true, replicas: 3, down, later });
  expect(out).toContain("running\nnode 2 is down\n\nlater, if the node stays down:\n  move\n");
  expect(out).not.toContain("no steps are planned");
});

test("cluster plan shows how many queues each node leads, also in its JSON output", async () => {
  const leaders = [
    { node: 1, queues: 1_200 },
    { node: 4, queues: 0 },
  ];
  const plan = { hasGroups: true, replicas: 3, leaders };
  expect((await run(plan)).out).toMatch(/planned\n\nnode +queues led\n +1 +1,200\n +4 +0\n/i);
  expect(JSON.parse((await run(plan, "--json")).out)).toMatchObject({ leaders });
});

test.each([
  [["--stop"], ["GetPlan {}", 'ChangePlan {"stopped":true}']],
  [
    ["--resume", "--replicas", "5"],
    ["GetPlan {}", 'ChangePlan {"stopped":false,"replicas":5}'],
  ],
  [["--replicas", "4"], []],
  [["--stop", "--resume"], []],
])("cluster plan %j sends %j", async (args, expected) => {
  const { code, requests } = await run({ hasGroups: true }, ...args);
  expect([code, requests]).toEqual([expected.length === 0 ? 2 : 0, expected]);
});
