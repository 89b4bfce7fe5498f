/** Tests every transition of the overload state, and the limit that each state sets. */
import { expect, test } from "vitest";
import {
  backlogMsMax,
  nextState,
  OPEN,
  type OverloadEvent,
  type OverloadState,
} from "./overload-state.ts";

const WAITING: OverloadState = { kind: "open", backlogSinceMs: 1_000 };
const CONGESTED: OverloadState = { kind: "congested" };
const OVERLOADED: OverloadState = { kind: "overloaded", hasRefused: false };
const REFUSED: OverloadState = { kind: "overloaded", hasRefused: true };
const STATES = [OPEN, WAITING, CONGESTED, OVERLOADED, REFUSED];

test.each<[OverloadEvent, OverloadState[]]>([
  ["backlog", [WAITING, WAITING, CONGESTED, OVERLOADED, REFUSED]],
  ["outage", [OPEN, OPEN, OPEN, OVERLOADED, REFUSED]],
  ["timeout", [OPEN, WAITING, OVERLOADED, OVERLOADED, REFUSED]],
  ["refusal", [OPEN, WAITING, REFUSED, REFUSED, REFUSED]],
  ["drained", [OPEN, WAITING, CONGESTED, OVERLOADED, OVERLOADED]],
  ["idle", [OPEN, OPEN, OPEN, OPEN, OPEN]],
])("the event %s leads from each state to the one in the diagram", (event, expected) => {
  expect(STATES.map((state) => nextState(state, event, 1_000))).toEqual(expected);
});

test("a backlog becomes a congestion after five seconds", () => {
  expect(nextState(WAITING, "backlog", 5_999)).toEqual(WAITING);
  expect(nextState(WAITING, "backlog", 6_000)).toEqual(CONGESTED);
});

test("an open window has no limit on the backlog, and only a refusal lowers the limit below the timeout", () => {
  const limitsMs = STATES.map((state) => backlogMsMax(state, 30_000));
  expect(limitsMs).toEqual([Infinity, Infinity, 30_000, 30_000, 10_000]);
});
