/** Tests which of the nodes' findings about topics `kqueuey doctor` shows. */
import { expect, test } from "vitest";
import { selectUnreported } from "./topic-checks.ts";

const about = (topic: string, what: string, next: string) =>
  ({ severity: "warning", where: "topics", topic, what, next }) as const;

test("a problem is reported once, unless its topic already has a finding", () => {
  const backlog = about("gone", "waits for 90s", "discard");
  const drop = about("gone", "dropped", "read the log");
  const reported = about("live", "dropped", "read the log");
  const ofNodes = [backlog, about("gone", "waits for 89s", "discard"), drop, drop, reported];
  expect(selectUnreported(ofNodes, [reported])).toEqual([backlog, drop]);
});
