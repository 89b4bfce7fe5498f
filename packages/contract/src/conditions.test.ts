/** Tests the table of node conditions. */
import { expect, test } from "vitest";
import { describeCondition, NODE_CONDITIONS } from "./conditions.ts";

test("the set of warnings is stable, because severities decide the exit code of doctor", () => {
  const names = Object.keys(NODE_CONDITIONS);
  expect(names.filter((name) => describeCondition(name).severity === "warning")).toEqual([
    "auth.open",
    "backup.failed",
    "backup.late",
    "backup.missing",
    "certificate.ends",
    "clock.offset",
    "clock.set",
    "counter.high",
    "declare.incomplete",
    "log.blocked",
    "messages.stuck",
    "node.unready",
    "peers.plaintext",
    "replica.behind",
    "schedules.ahead",
  ]);
  expect(describeCondition("disk.full")).toMatchObject({ severity: "critical" });
});

test.each(["moon.full", "constructor"])("the unknown condition %s is a warning", (name) => {
  expect(describeCondition(name)).toMatchObject({
    severity: "warning",
    summary: `reports ${name}`,
  });
});
