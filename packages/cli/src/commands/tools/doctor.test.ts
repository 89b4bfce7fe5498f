/** Tests the output and exit codes of `kqueuey doctor`. */
import { readFileSync } from "node:fs";
import { NODE_CONDITIONS } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";
import { startHttpNode } from "../../testing/http-node.ts";

// The stubbed nodes have no client URL, so doctor runs only its cluster-wide checks.
test("doctor exits according to its most severe finding and suggests a fix for each problem", async () => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  expect(await t.run("doctor")).toMatchObject({
    code: 0,
    out: "OK    cluster  node 1 is the leader\n\nno problems found\n",
  });

  t.spy.stubStatus([{}], { pausedQueues: ["orders"] });
  const paused = await t.run("doctor");
  expect(paused.code).toBe(5);
  expect(paused.out).toMatch(/^WARN +cluster +paused queues/);
  expect(paused.out).toContain("next: kqueuey queue resume orders\n");

  t.spy.stubStatus([{}, { healthy: false }], { leader: undefined, pausedQueues: ["orders"] });
  const down = await t.run("doctor");
  expect(down.code).toBe(4);
  expect(down.out).toMatch(/^FAIL +cluster +no leader: writes are rejected\n/);
  expect(down.out).toContain("node 2 is unreachable\n");
  expect(down.out).toMatch(/\n3 problems found\n$/);
});

test("doctor --json prints severity, and also the deprecated fields level and worst", async () => {
  const t = setUp();
  t.spy.stubStatus([{}, { healthy: false }], { pausedQueues: ["orders"] });
  expect(JSON.parse((await t.run("doctor", "--json")).out)).toMatchObject({
    severity: "critical",
    worst: "act",
    findings: [
      { severity: "ok", level: "fine", where: "cluster" },
      { severity: "critical", level: "act" },
      { severity: "warning", level: "look" },
    ],
  });
});

test("doctor reports a node's condition with the severity and advice from NODE_CONDITIONS", async () => {
  const { url, close } = await startHttpNode((_, response) => void response.end());
  onTestFinished(close);
  const t = setUp();
  t.spy.stubStatus([{ clientUrl: url, conditions: ["disk.full"] }]);
  const { code, out } = await t.run("doctor");
  expect(code).toBe(4);
  expect(out).toMatch(/^FAIL +node 1 +has a full disk\n +next: free disk space/);
});

test("NODE_CONDITIONS has exactly the conditions that the troubleshooting guide lists", () => {
  const path = new URL("../../../../../docs/operate/troubleshooting.md", import.meta.url);
  const section =
    readFileSync(path, "utf8")
      .split(/\n## .*conditions\n/i)[1]
      ?.split("\n## ")[0] ?? "";
  const names = [...section.matchAll(/^\| `([a-z.]+)` \|/gm)].map(([, name]) => name);
  expect(names.sort()).toEqual(Object.keys(NODE_CONDITIONS).sort());
});
