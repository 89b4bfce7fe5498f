/** Tests replays, searches and control runs with a fake simulator, whose plan has only a size. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import type { Bug } from "./bug.ts";
import { PinChecker } from "./pin-checker.ts";
import { readPins, savePin } from "./pins.ts";
import { catalogueErrors, type Suite } from "./suite.ts";
import type { Trial } from "./trial-messages.ts";

const BUG: Bug = { name: "bug", promise: "", patches: [], caughtBy: ["order"], seedsMax: 3 };
const PIN = { bug: "bug", checker: "order", seed: 2, changes: { size: 15 } };
const SEARCH = { firstSeed: 1, seedsMax: undefined, shrinkRunsMax: 2 };

function setUp(failingCheckers: (trial: Trial<{ size: number }>) => string[]) {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-pins-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const pinFile = pathToFileURL(join(folder, "pins.jsonl"));
  writeFileSync(pinFile, "");
  const suite: Suite<Bug, { size: number }> = {
    script: "planted",
    bugs: [BUG],
    pinFile,
    workerFile: pinFile,
    planOf: (_, seed) => ({ size: 10 * seed }),
    shrink: async (plan, firstFailing) =>
      (await firstFailing([{ size: 1 }, { size: 15 }])) === 1 ? { size: 15 } : plan,
  };
  const checker = new PinChecker(suite, (trial) => {
    const violations = failingCheckers(trial).map((name) => ({
      checker: name,
      promise: "",
      what: "",
    }));
    return Promise.resolve({ violations });
  });
  return { suite, checker, pinFile };
}

test("a search saves the first failing seed, and shrinks its plan within the limit of runs", async () => {
  const { checker, pinFile } = setUp(({ bug, plan }) => (bug && plan.size > 10 ? ["order"] : []));
  expect((await checker.replay(BUG)).kind).toBe("missed");
  await checker.search(BUG, { ...SEARCH, shrinkRunsMax: 1 });
  expect(readPins(pinFile).get("bug")).toEqual({ ...PIN, changes: {} });
  await checker.search(BUG, SEARCH);
  expect(readPins(pinFile).get("bug")).toEqual(PIN);
  expect((await checker.replay(BUG)).kind).toBe("caught");
});

test.each([
  ["missed", "only an unexpected checker fails", "other"],
  ["unsound", "the control run also fails", "order"],
])("the outcome is %s if %s", async (kind, _, failing) => {
  const { checker, pinFile } = setUp(() => [failing]);
  expect((await checker.search(BUG, SEARCH)).kind).toBe(kind);
  expect(readPins(pinFile).size).toBe(0);
  savePin(pinFile, PIN);
  expect((await checker.replay(BUG)).kind).toBe(kind);
});

test("stale patches, missing pins and obsolete pins are errors of the catalogue", async () => {
  const { suite, pinFile } = setUp(() => []);
  savePin(pinFile, { ...PIN, bug: "deleted" });
  const patches = [{ file: "sim/package.json", find: "missing text", replace: "" }];
  expect(await catalogueErrors({ ...suite, bugs: [{ ...BUG, patches }] })).toEqual([
    expect.stringContaining('no longer contains "missing text"'),
    expect.stringContaining("bug has no pin"),
    expect.stringContaining("deleted is not in the catalogue"),
  ]);
});
