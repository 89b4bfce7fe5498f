/** Tests that `kqueuey doctor` counts one cause as one problem. */
import { NODE_CONDITIONS } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { checkConditions } from "./condition-checks.ts";
import { mergeNodeFindings } from "./merge-findings.ts";

/** Each argument maps the conditions of one node to their reasons. */
function merge(...nodes: Record<string, string>[]) {
  return mergeNodeFindings(
    nodes.flatMap((node, at) => {
      const diagnoses = Object.entries(node).map(([condition, why]) => ({ condition, why }));
      return checkConditions(Object.keys(node), diagnoses, `node ${at + 1}`);
    }),
  );
}

test("one full backup volume is one problem", () => {
  const full = (file: string, minutes: number) => ({
    "backup.late": `the last backup is ${minutes} min old`,
    "backup.failed": `ENOSPC: no space left on device, open '${file}'`,
  });
  const missing = { "backup.missing": "/mnt lacks the last backup" };
  expect(
    merge(full("a", 9), { ...full("b", 10), ...missing }, { ...full("c", 9), ...missing }),
  ).toMatchObject([
    {
      severity: "warning",
      where: "cluster",
      what: expect.stringMatching(
        /^each of nodes 1, 2 and 3 could not.*ENOSPC.*overdue.*; each of nodes 2 and 3 cannot find/,
      ),
    },
  ]);
});

test("the nodes are the subject of every condition, and the place of a text that has its own subject", () => {
  const shared = (what: string) =>
    mergeNodeFindings(
      ["node 1", "node 2"].map((where) => ({ severity: "warning", where, what })),
    )[0]?.what;
  for (const { summary } of Object.values(NODE_CONDITIONS))
    expect(shared(summary)).toBe(`each of nodes 1 and 2 ${summary}`);
  for (const what of ["its event loop stalled", "0.5 GiB of free disk space"])
    expect(shared(what)).toBe(`on each of nodes 1 and 2, ${what}`);
});

test.each<[string, Record<string, string>[], string[]]>([
  ["a shared setting is one problem", [{ "auth.open": "" }, { "auth.open": "" }], ["cluster"]],
  [
    "backups that fail for two reasons are two problems",
    [{ "backup.failed": "ENOSPC: full" }, { "backup.failed": "EACCES: denied" }],
    ["node 1", "node 2"],
  ],
  [
    "a full disk explains only the problems of its own node",
    [{ "disk.tight": "a", "disk.full": "" }, { "disk.tight": "b" }],
    ["node 1", "node 2"],
  ],
])("%s", (_title, nodes, places) => {
  expect(merge(...nodes).map(({ where }) => where)).toEqual(places);
});
