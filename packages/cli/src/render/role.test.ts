/** Tests how the tables show a node's role. */
import { expect, test } from "vitest";
import { formatRole } from "./role.ts";

test("a dead node is shown as unreachable, whether its role comes from the status or the members list", () => {
  expect(formatRole({ role: "unknown", healthy: false })).toBe("unreachable");
  expect(formatRole({ role: "voter", healthy: false })).toBe("unreachable (voter)");
  expect(formatRole({ role: "voter", healthy: true })).toBe("voter");
});

test("a node that does not vote in group 0 is shown as a follower", () => {
  expect(formatRole({ role: "learner", healthy: true })).toBe("follower");
});
