/** Tests how conditions are logged, and that the specification covers each one. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { CONDITION_NAMES, Conditions, LOG_BLOCKED } from "./conditions.ts";
import { createLogger } from "./log.ts";

function watch() {
  const lines: string[] = [];
  const log = createLogger({
    level: "info",
    format: "text",
    fields: {},
    write: (line) => lines.push(line.slice(line.indexOf(" ") + 1).trimEnd()),
  });
  const clock = { ms: 0 };
  return { lines, clock, conditions: new Conditions(log, () => clock.ms) };
}

test("a condition that recurs 1,000 times is logged once at its start and once, with the count, at its end", () => {
  const { lines, clock, conditions } = watch();
  for (let i = 0; i < 1_000; i++) {
    conditions.record("connections.refused", { connectionsMax: 5 });
    clock.ms += 10;
    conditions.tick();
  }
  expect(conditions.names).toEqual(["connections.refused"]);
  expect(lines).toEqual(["WARN  connections.refused connectionsMax=5"]);
  clock.ms += 10_000;
  conditions.tick();
  expect(conditions.names).toEqual([]);
  expect(lines.slice(1)).toEqual([
    "INFO  connections.refused.over connectionsMax=5 lastedMs=20000 times=1000",
  ]);
});

test("a continuous condition is logged at its start, every ten minutes, and at its end", () => {
  const { lines, clock, conditions } = watch();
  for (let second = 0; second < 700; second++) {
    conditions.set("disk.full", true);
    conditions.tick();
    clock.ms += 1_000;
  }
  conditions.set("disk.full", false);
  conditions.set("disk.full", false);
  expect(lines).toEqual([
    "WARN  disk.full",
    "WARN  disk.full lastedMs=600000",
    "INFO  disk.full.over lastedMs=700000",
  ]);
  expect(conditions.names).toEqual([]);
});

test("a condition is logged again once when its advice changes", () => {
  const { lines, conditions } = watch();
  for (const advice of ["ask", "ask", "encrypt", "encrypt"]) {
    conditions.set("auth.open", true, { advice });
  }
  conditions.set("auth.open", false);
  expect(lines).toEqual([
    "WARN  auth.open advice=ask",
    "WARN  auth.open advice=encrypt",
    "INFO  auth.open.over advice=encrypt lastedMs=0",
  ]);
});

test("a reminder shows the current fields, not the initial ones", () => {
  const { lines, clock, conditions } = watch();
  for (const count of [1, 500]) conditions.set("messages.lost", true, { count });
  clock.ms += 600_000;
  conditions.tick();
  expect(lines).toEqual([
    "WARN  messages.lost count=1",
    "WARN  messages.lost count=500 lastedMs=600000",
  ]);
});

test("the specification has an entry for every condition", () => {
  const page = readFileSync(
    new URL("../../../../docs/specification/diagnoses.md", import.meta.url),
    "utf8",
  );
  for (const name of [LOG_BLOCKED, ...CONDITION_NAMES]) expect(page).toContain(`| \`${name}\` |`);
});
