/** Planted bugs in the choice of leaders under partial failures. They stop progress or cause needless elections. */
import type { Patch, PlantedBug } from "../bug.ts";
import { withQuickHandovers } from "../leadership-tuning.ts";

const COMMON = { caughtBy: ["scenario"], plan: withQuickHandovers, seedsMax: 6 };
const CUT_LINK = {
  promise: "service continues with one cut link",
  scenario: "cut-link",
  ...COMMON,
} as const;
const KILLED = {
  promise: "one prompt election replaces a killed leader",
  scenario: "killed-leader",
  ...COMMON,
} as const;
const DELAYS = {
  promise: "delays cause no needless failovers",
  scenario: "harmless-delays",
  ...COMMON,
} as const;

/** The planted bugs of leadership. */
export const LEADERSHIP_BUGS: readonly PlantedBug[] = [
  {
    name: "leader-ignores-a-one-way-link",
    patches: replaced(
      "replica/src/health/cluster-health.ts",
      "this.#hears(one, other) && this.#hears(other, one)",
      "this.#hears(one, other)",
    ),
    ...CUT_LINK,
  },
  {
    name: "prefer-a-leader-with-a-cut-link",
    patches: replaced(
      "replica/src/placement/preferred-leader.ts",
      "this.#health.reachAdvantage(id) < 0",
      "false",
    ),
    ...CUT_LINK,
  },
  {
    name: "call-stays-at-a-former-leader-of-group-0",
    patches: replaced(
      "replica/src/routing/router.ts",
      "return leader !== 0 && leader !== state.node;",
      "return group !== 0 && leader !== 0 && leader !== state.node;",
    ),
    ...CUT_LINK,
  },
  {
    name: "campaign-after-granting-a-pre-vote",
    patches: replaced("raft/src/election.ts", "if (granted) deferToRival(core, message);", ""),
    ...KILLED,
  },
  {
    name: "blame-peers-for-a-stall",
    patches: replaced(
      "raft/src/raft.ts",
      "extendTimeoutsAfterStall(this.#core, nowMs - stallMs);",
      "",
    ),
    ...DELAYS,
  },
  {
    name: "transfer-to-an-overloaded-node",
    patches: replaced(
      "replica/src/placement/leader-health-policy.ts",
      'health.loadOf(peer) === "steady"',
      "true",
    ),
    ...DELAYS,
  },
  {
    name: "return-leadership-without-a-backoff",
    promise: "leadership leaves an overloaded node and does not return soon",
    patches: replaced(
      "replica/src/placement/leader-health-policy.ts",
      "health.stalls.backOff();",
      ";",
    ),
    scenario: "overloaded-leader",
    ...COMMON,
  },
];

function replaced(file: string, find: string, replace: string): readonly Patch[] {
  return [{ file, find, replace }];
}
