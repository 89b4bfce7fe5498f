/**
 * Tests the rule that a grant (the leases that one receive created) is delivered only while at least half of the lease
 * time remains.
 */
import { clusterTime, duration } from "@kqueuey/base";
import { type GrantedOutcome, queueId } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { isFreshGrant } from "./fresh-grant.ts";

const NO_LEASE = { ...grantUntil(1_000), leaseMs: duration(0) };

function grantUntil(...deadlines: number[]): GrantedOutcome {
  const count = deadlines.length;
  const column = (): Float64Array => new Float64Array(count);
  return {
    kind: "granted",
    queueId: queueId(1),
    replayed: false,
    grantFirst: 1,
    grantCount: count,
    count,
    leaseMs: duration(1_000),
    nowMs: clusterTime(0),
    sequences: column(),
    entries: column(),
    offsets: new Uint32Array(count),
    tokens: column(),
    deadlines: Float64Array.from(deadlines),
    receiveCounts: new Uint32Array(count),
    firstReceived: column(),
    originQueues: undefined,
    originSequences: undefined,
    sourceQueues: undefined,
  };
}

describe("isFreshGrant", () => {
  test.each([
    ["a grant with half of its lease left is fresh", grantUntil(1_000), clusterTime(500), true],
    [
      "a grant with less than half of its lease left is stale",
      grantUntil(1_000),
      clusterTime(501),
      false,
    ],
    [
      "a grant is stale if its last message has less than half of its lease left",
      grantUntil(1_000, 900),
      clusterTime(450),
      false,
    ],
    [
      "a grant is stale if its first message has less than half of its lease left",
      grantUntil(900, 1_000),
      clusterTime(450),
      false,
    ],
    ["a grant with a zero lease is always fresh", NO_LEASE, clusterTime(9_999), true],
    ["an empty grant is always fresh", grantUntil(), clusterTime(9_999), true],
    ["a grant is stale if cluster time is unknown", grantUntil(1_000), undefined, false],
  ])("%s", (_, grant, now, fresh) => {
    expect(isFreshGrant(grant, now)).toBe(fresh);
  });
});
