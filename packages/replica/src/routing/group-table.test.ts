/** Tests which leader the group table lists. */
import { clusterTime, groupId, logIndex, monotonic, nodeId, term } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { GroupsReport } from "../wire/group-report.ts";
import { GroupTable } from "./group-table.ts";

const GROUP = groupId(1);

function leaderOfTerm(at: number): GroupsReport {
  const leader = { clusterTime: clusterTime(0), epoch: 1, membership: undefined };
  const replica = { group: GROUP, term: term(at), applied: logIndex(0), isCounted: true, leader };
  return { boot: 1, metadataIndex: logIndex(0), replicas: [replica] };
}

test("a deposed leader's report does not replace its successor", () => {
  const table = new GroupTable();
  table.record(nodeId(2), leaderOfTerm(5));
  table.record(nodeId(1), leaderOfTerm(4));
  expect(table.leaderOf(GROUP)).toMatchObject({ node: 2, term: 5 });
});

test("a leader is not listed after two seconds of silence or after its connection closes", () => {
  const table = new GroupTable();
  table.record(nodeId(1), leaderOfTerm(4), 1_000);
  table.tick(monotonic(3_000));
  expect(table.leaderOf(GROUP)?.node).toBe(1);
  table.tick(monotonic(3_001));
  expect(table.leaderOf(GROUP)).toBeUndefined();
  table.record(nodeId(1), leaderOfTerm(4));
  expect(table.leaderOf(GROUP)?.node).toBe(1);
  table.forget(nodeId(1));
  expect(table.leaderOf(GROUP)).toBeUndefined();
});
