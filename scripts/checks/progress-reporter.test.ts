/** Tests the progress that the test commands show. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import ProgressReporter from "./progress-reporter.ts";

test("the progress file counts the finished test files out of the total", () => {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-progress-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const progress = join(folder, "progress");
  const reporter = new ProgressReporter();
  reporter.onInit({ config: { outputFile: { progress } } });
  reporter.onTestRunStart(["a", "b", "c"]);
  expect(readFileSync(progress, "utf8")).toBe("0 of 3 files done");
  reporter.onTestModuleEnd();
  expect(readFileSync(progress, "utf8")).toBe("1 of 3 files done");
});
