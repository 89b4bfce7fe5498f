/** Tests that a second cluster with the same cluster id keeps its data and does not disturb the first. */
import { describe, expect, test } from "vitest";
import { foundingMajority, loneFounder } from "../../planted/scenarios/second-cluster.ts";

describe.each([1, 2])("with seed %i", (seed) => {
  test("a wiped node that has founded a cluster stays apart from its former peers", () => {
    expect(loneFounder(seed)).toEqual([]);
  });

  test("it also stays apart while neither cluster reports an identity", () => {
    expect(loneFounder(seed, false)).toEqual([]);
  });

  test("the last node of a cluster stays apart from a cluster that the others have founded", () => {
    expect(foundingMajority(seed)).toEqual([]);
  });
});
