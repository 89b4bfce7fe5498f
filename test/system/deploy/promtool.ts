/** Evaluates alert rules and queries on given series with `promtool test rules`. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, type TestContext } from "vitest";
import { run, succeeds } from "../tools/run.ts";

export const DEPLOY: string = fileURLToPath(new URL("../../../deploy", import.meta.url));

/** A series with its labels, and its values in promtool's notation, one per minute. */
export interface Series {
  readonly series: string;
  readonly values: string;
}

/** Expects the query to return the value 1 for exactly these label sets. */
export function expectation(expr: string, labelSets: readonly string[]): object {
  return {
    expr,
    eval_time: "25m30s",
    exp_samples: labelSets.map((labels) => ({ labels, value: 1 })),
  };
}

/** Runs promtool's tests. `rules` is the text of a rules file, by default the shipped one. */
export async function evaluate(
  tests: readonly object[],
  skip: TestContext["skip"],
  rules: string = readFileSync(join(DEPLOY, "prometheus/alerts.yaml"), "utf8"),
): Promise<void> {
  if (!(await succeeds("promtool", "--version"))) skip("no promtool: apt-get install prometheus");
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-alerts-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "test.json");
  writeFileSync(join(folder, "rules.yaml"), rules);
  const timed = tests.map((each) => ({ interval: "1m", ...each }));
  writeFileSync(path, JSON.stringify({ rule_files: ["rules.yaml"], tests: timed }));
  const { ok, output } = await run("promtool", ["test", "rules", path]);
  expect(ok, output).toBe(true);
}
