/** Tests that a test report can never be mistaken for a pass when something went wrong. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { countFiles, kindOf, readReport, slowestOf } from "./report.ts";

const ran = (name: string, status = "passed", message = "") => ({ name, status, message });

const good = {
  name: "/r/packages/raft/src/a.test.ts",
  durationMs: 0,
  status: "passed",
  message: "",
  tests: [ran("adds"), ran("takes away")],
};

describe("test reports", () => {
  let folder = "";
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "kqueuey-report-"));
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  test("passed, failed and skipped tests are counted individually", () => {
    const tests = [ran("adds"), ran("divides", "failed", "by zero"), ran("waits", "pending")];
    const bad = { ...good, status: "failed", tests };
    expect(countFiles([good, bad], ["unit"])).toEqual({
      passed: 3,
      failed: 1,
      skipped: 1,
      failures: ["/r/packages/raft/src/a.test.ts: divides: by zero"],
      problems: [],
      files: [good, bad],
    });
  });

  test("a file that did not load is a failure", () => {
    const broken = { ...good, status: "failed", message: "no such module", tests: [] };
    expect(countFiles([good, broken], ["unit"]).failed).toBe(1);
  });

  test("a project that ran no test is a failure", () => {
    expect(countFiles([good], ["unit", "property"])).toMatchObject({
      passed: 2,
      failed: 1,
      problems: ["no property test ran"],
    });
  });

  test("a missing or truncated report is a failure", () => {
    expect(readReport(join(folder, "none.json"), ["unit"]).failed).toBe(1);
    const path = join(folder, "cut.json");
    writeFileSync(path, '{"testResults": [');
    expect(readReport(path, ["unit"]).failed).toBe(1);
  });

  test("a valid report yields the counts and the first line of each error", () => {
    const path = join(folder, "whole.json");
    const failureMessages = ["Error: by zero\n  at a.test.ts:3"];
    const assertionResults = [
      { fullName: "adds", status: "passed", failureMessages: [] },
      { fullName: "divides", status: "failed", failureMessages },
    ];
    writeFileSync(
      path,
      JSON.stringify({
        testResults: [{ ...good, assertionResults, startTime: 100, endTime: 350 }],
      }),
    );
    expect(readReport(path, ["unit"])).toMatchObject({
      passed: 1,
      failed: 1,
      failures: [`${good.name}: divides: Error: by zero`],
      files: [{ name: good.name, durationMs: 250 }],
    });
  });

  test("the ten slowest files are listed, slowest first", () => {
    const files = Array.from({ length: 12 }, (_, durationMs) => ({ name: "a", durationMs }));
    expect(slowestOf(files)).toEqual(files.slice(2).toReversed());
  });

  test("the project of a file is derived from its path", () => {
    expect(kindOf("/r/packages/raft/src/elections.script.test.ts")).toBe("unit");
    expect(kindOf("/r/packages/raft/src/safety.property.test.ts")).toBe("property");
    expect(kindOf("/r/test/system/cluster/smoke.test.ts")).toBe("smoke");
    expect(kindOf("/r/packages/replica/src/budgets/memory-budget.slow.test.ts")).toBe("slow-unit");
    expect(kindOf("/r/test/system/cluster/crash.test.ts")).toBe("system");
    expect(kindOf("/r/packages/sim/src/run.property.campaign.test.ts")).toBe("campaign");
    expect(kindOf("/r/test/system/faults/power.test.ts")).toBe("extended");
    expect(kindOf("/r/scripts/checks/report.test.ts")).toBe("unit");
  });
});
