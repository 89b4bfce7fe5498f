/** Tests the table, JSON and exit codes of `kqueuey cluster status`. */
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

const NODE = {
  clientUrl: "http://a.test:9324",
  peerAddress: "a.test:9325",
  appliedIndex: 1_234,
  conditions: ["disk.full", "log.lost"],
};

test("cluster status prints a table on a terminal", async () => {
  const t = setUp();
  // The leader is not among the nodes, so the command has no address to ask for the feature level.
  t.spy.stubStatus([NODE], { leader: 2, term: 3 });
  expect((await t.run("cluster", "status")).out).toBe(
    [
      "cluster dev, term 3, node 2 is the leader",
      "",
      "NODE  ROLE      CLIENTS             PEERS        APPLIED  HEALTHY  CONDITIONS",
      "   1  follower  http://a.test:9324  a.test:9325    1,234  yes      disk.full log.lost",
      "",
    ].join("\n"),
  );
});

test("cluster status says why two healthy nodes tolerate no failure", async () => {
  const t = setUp();
  t.spy.stubStatus([NODE, NODE], { leader: 3, failuresTolerated: 0 });
  expect((await t.run("cluster", "status")).out).toMatch(
    /no node failure, because .* needs both.* third node/,
  );
});

test("cluster status marks a drained node", async () => {
  const t = setUp();
  t.spy.stubStatus([{ ...NODE, drained: true }], { leader: 2 });
  expect((await t.run("cluster", "status")).out).toContain("follower, drained");
  expect((await t.run("cluster", "status", "--json")).out).toMatch(/"drained": ?true/);
});

test("cluster status prints JSON when its output is redirected", async () => {
  const t = setUp({ outIsTerminal: false }, { nodes: 3 });
  const status = await (await t.client()).clusterStatus();
  expect(status.nodes).toHaveLength(3);
  expect(JSON.parse((await t.run("cluster", "status")).out)).toEqual(status);
  expect((await t.run("cluster", "status", "--check")).code).toBe(0);
});

test("without a leader, cluster status prints null and only --check fails", async () => {
  const t = setUp({ outIsTerminal: false });
  const status = t.spy.stubStatus([NODE], { leader: undefined });
  expect((await t.run("cluster", "status")).code).toBe(0);
  expect((await t.run("cluster", "status", "--check")).code).toBe(4);
  const { out } = await t.run("cluster", "status", "--json");
  expect(JSON.parse(out)).toEqual({ ...status, leader: null });
});

test.each([
  ["certificate.ends", 0],
  ["certificate.expired", 4],
  ["replica.behind", 4],
  ["node.unready", 4],
])("with the condition %s, --check exits with %d", async (condition, code) => {
  const t = setUp({ outIsTerminal: false });
  t.spy.stubStatus([{ conditions: [condition] }]);
  expect((await t.run("cluster", "status", "--check")).code).toBe(code);
});
