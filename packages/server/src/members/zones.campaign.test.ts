/** Tests the warning about zones whose loss would cost the quorum. */
import { expect, test } from "vitest";
import { zoneRisk } from "./zones.ts";

function riskOf(...zones: readonly string[]): string | undefined {
  return zoneRisk(zones.map((zone, i) => ({ id: i + 1, zone })));
}

test("the warning names a zone whose loss would leave no quorum", () => {
  expect(riskOf("a", "a", "b")).toContain("2 of 3 voters are in zone a");
  expect(riskOf("a", "b", "c", "a", "a")).toContain("3 of 5 voters are in zone a");
  // Two of four voters are not a majority, but neither are the remaining two.
  expect(riskOf("c", "a", "b", "a")).toContain("2 of 4 voters are in zone a");
});

test("there is no warning if any one zone may fail or no zones are configured", () => {
  expect(riskOf("a", "b", "c")).toBeUndefined();
  expect(riskOf("a", "a", "b", "b", "c")).toBeUndefined();
  expect(riskOf("", "", "")).toBeUndefined();
  expect(riskOf("a")).toBeUndefined();
});
