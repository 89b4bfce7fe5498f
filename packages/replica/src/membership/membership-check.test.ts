/** Tests the detection of a data directory that was written by a cluster with different members. */
import { incarnation, logIndex, type NodeId, nodeId, term } from "@kqueuey/base";
import type { Entry, HardState } from "@kqueuey/raft";
import { expect, test } from "vitest";
import { entryOf } from "../testing/manual-log.ts";
import { initialMembership } from "./bootstrap.ts";
import { findMembershipMismatch, membershipMismatch } from "./membership-check.ts";

const ids = (...numbers: readonly number[]): NodeId[] => numbers.map(nodeId);

/** Returns the conflicting members that a node configured with members 1, 2 and 3 finds in this data. */
function found(data: {
  readonly members?: readonly number[];
  readonly vote?: number;
  /** The nodes in each entry's match vector, or the result of reading it. The log starts after entry 4. */
  readonly log?: readonly (readonly number[] | "noop" | "compacted" | "failed")[];
}): readonly NodeId[] | undefined {
  const { members, vote, log = [] } = data;
  const about = { incarnation: incarnation(1), boot: 1, match: logIndex(1) };
  const at = term(1);
  const hardState: HardState | undefined =
    vote === undefined
      ? undefined
      : {
          term: at,
          vote: vote === 0 ? 0 : nodeId(vote),
          incarnation: incarnation(1),
          commit: logIndex(0),
        };
  const results: (readonly NodeId[] | undefined)[] = [];
  const group = members && {
    membership: { index: logIndex(0), membership: initialMembership(ids(...members)) },
    recorded: [],
  };
  findMembershipMismatch(
    {
      recovered: {
        hardState,
        base: { index: logIndex(4), term: at },
        last: { index: logIndex(4 + log.length), term: at },
      },
      readEntries: ({ from, bytesMax }, done) => {
        expect(bytesMax).toBe(1_048_576);
        expect(from, "the read is within the log").toBeLessThan(5 + log.length);
        const each = log[from - 5];
        if (each === "failed") done({ ok: false, failure: { code: "io", message: "" } });
        else if (each === "compacted" || each === undefined) done({ ok: true, value: "compacted" });
        else {
          const vector = each === "noop" ? [] : each.map((id) => ({ node: nodeId(id), ...about }));
          const kind = each === "noop" ? "noop" : "commands";
          const entry: Entry = { term: at, index: from, kind, data: entryOf([], 0, vector) };
          done({ ok: true, value: [entry] });
        }
      },
    },
    { initialMembers: initialMembership(ids(1, 2, 3)), group },
    (others) => results.push(others),
  );
  expect(results).toHaveLength(1);
  return results[0];
}

test.each([
  ["its checkpoint lists the configured members", { members: [1, 2, 3] }, undefined],
  ["its checkpoint lists fewer members", { members: [1, 2], vote: 1 }, [1, 2]],
  ["its checkpoint lists different members", { members: [1, 2, 4] }, [1, 2, 4]],
  ["it is empty", {}, undefined],
  ["it has not voted", { vote: 0 }, undefined],
  ["it voted for a configured member", { vote: 3 }, undefined],
  ["it voted for an unknown node", { vote: 4 }, [4]],
  ["its log lists only configured members", { log: [[1], "noop", [2]] }, undefined],
  ["the end of its log lists an unknown node", { vote: 5, log: [[3, 1], [], [4]] }, [1, 3, 4, 5]],
  ["its log is partly unreadable", { log: [[1, 4], "failed", [5]] }, [1, 4]],
  ["its log is compacted", { log: ["compacted", [4]] }, undefined],
] as const)(
  "a directory conflicts only if its data names other members than those configured: %s",
  (_, data, expected) => {
    expect(found(data)).toEqual(expected);
  },
);

test("the mismatch error lists both the found and the expected members", () => {
  expect(membershipMismatch(ids(4), ids(1, 2))).toEqual({
    kind: "other-members",
    found: [{ id: 4, address: "" }],
    expected: [
      { id: 1, address: "" },
      { id: 2, address: "" },
    ],
  });
});
