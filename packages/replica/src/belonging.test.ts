/** Tests the detection of a data directory that was written by a cluster with different members. */
import { incarnation, logIndex, type NodeId, nodeId, term } from "@kqueuey/base";
import type { Entry, HardState } from "@kqueuey/raft";
import { expect, test } from "vitest";
import { findOtherMembers, otherMembers } from "./belonging.ts";
import { foundingMembers } from "./bootstrap.ts";
import { entryOf } from "./testing/hand-log.ts";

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
    membership: { index: logIndex(0), membership: foundingMembers(ids(...members)) },
    recorded: [],
  };
  findOtherMembers(
    {
      recovered: {
        hardState,
        base: { index: logIndex(4), term: at },
        last: { index: logIndex(4 + log.length), term: at },
      },
      readEntries: ({ from, bytesMax }, done) => {
        expect(bytesMax).toBe(1_048_576);
        expect(from, "the log has no more").toBeLessThan(5 + log.length);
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
    { founders: foundingMembers(ids(1, 2, 3)), group },
    (others) => results.push(others),
  );
  expect(results).toHaveLength(1);
  return results[0];
}

test.each([
  ["its checkpoint names them", { members: [1, 2, 3] }, undefined],
  ["its checkpoint names fewer", { members: [1, 2], vote: 1 }, [1, 2]],
  ["its checkpoint names others", { members: [1, 2, 4] }, [1, 2, 4]],
  ["it is empty", {}, undefined],
  ["it voted for nobody", { vote: 0 }, undefined],
  ["it voted for one of them", { vote: 3 }, undefined],
  ["it voted for another", { vote: 4 }, [4]],
  ["its log names some of them", { log: [[1], "noop", [2]] }, undefined],
  ["its log names another at its end", { vote: 5, log: [[3, 1], [], [4]] }, [1, 3, 4, 5]],
  ["its log can't be read on", { log: [[1, 4], "failed", [5]] }, [1, 4]],
  ["its log is gone", { log: ["compacted", [4]] }, undefined],
] as const)("whose data a directory has when %s", (_, data, expected) => {
  expect(found(data)).toEqual(expected);
});

test("a start with other nodes is refused with the names of both", () => {
  expect(otherMembers(ids(4), ids(1, 2))).toEqual({
    kind: "other-members",
    found: [{ id: 4, address: "" }],
    expected: [
      { id: 1, address: "" },
      { id: 2, address: "" },
    ],
  });
});
