/** Checks how measured costs are compared with the committed figures and with earlier runs. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import {
  type CommittedFigures,
  findDeviations,
  formatFigures,
  updateFigures,
} from "../cost/committed-figures.ts";
import type { Amounts, Run } from "../cost/measurement.ts";
import { FIGURE } from "../cost/programs/figures.ts";
import { PROGRAMS } from "../cost/programs/programs.ts";
import { formatComparison, formatRun } from "../cost/report.ts";

const COMMITTED = {
  plain: { calls: { value: 100, tolerance: 2 } },
  sqs: { calls: { value: 900, tolerance: 9 } },
};

function runOf(figures: Amounts, functions: Amounts = {}): Run {
  return { plain: { unit: "job", figures, functions } };
}

function deviatingFigures(figures: Amounts): string[] {
  return findDeviations(COMMITTED, runOf(figures)).map(({ figure }) => figure);
}

/** Returns the lines of a report with single spaces between their cells. */
function linesOf(report: string): string[] {
  return report
    .trim()
    .split("\n")
    .map((line) => line.trim().replaceAll(/ +/g, " "));
}

describe("the committed figures", () => {
  test.each([98, 100, 102])("a count of %d passes a figure of 100 ± 2", (calls) => {
    expect(deviatingFigures({ calls })).toEqual([]);
  });

  test.each([97.9, 102.1])("a count of %d fails a figure of 100 ± 2", (calls) => {
    expect(deviatingFigures({ calls })).toEqual(["calls"]);
  });

  test("a figure that appears or disappears fails the check", () => {
    expect(deviatingFigures({ "calls in cli": 1 })).toEqual(["calls", "calls in cli"]);
  });

  test("an update from one seed keeps the tolerances and the cases that did not run", () => {
    expect(updateFigures(COMMITTED, runOf({ calls: 80 }), [])).toEqual({
      ...COMMITTED,
      plain: { calls: { value: 80, tolerance: 2 } },
    });
  });

  test("an update from several seeds sets each tolerance just above the spread, or to the minimum", () => {
    const others = [runOf({ calls: 75, frames: 200 }), runOf({ calls: 85, frames: 200 })];
    expect(updateFigures(COMMITTED, runOf({ calls: 80, frames: 200 }), others)["plain"]).toEqual({
      calls: { value: 80, tolerance: 12 },
      frames: { value: 200, tolerance: 1 },
    });
  });

  test("a small figure of a program gets an absolute tolerance, but a count of lost jobs gets none", () => {
    const run = runOf({ [FIGURE.wait]: 7, [FIGURE.lost]: 0 });
    expect(updateFigures({}, run, [run])["plain"]).toEqual({
      [FIGURE.wait]: { value: 7, tolerance: 100 },
      [FIGURE.lost]: { value: 0, tolerance: 0 },
    });
  });

  test("no committed figure accepts a lost job", () => {
    const file = new URL("../cost/figures.json", import.meta.url);
    const figures: CommittedFigures = JSON.parse(readFileSync(file, "utf8"));
    for (const name of Object.keys(PROGRAMS))
      expect(figures[name]?.[FIGURE.lost], name).toEqual({ value: 0, tolerance: 0 });
  });

  test("the file is JSON with one line for each figure", () => {
    const text = formatFigures(COMMITTED);
    expect(JSON.parse(text)).toEqual(COMMITTED);
    expect(text).toContain('"calls": { "value": 100, "tolerance": 2 }\n');
  });
});

describe("the cost reports", () => {
  const before = runOf({ calls: 60 }, { "a/x.ts f": 20, "a/x.ts g": 15, "a/y.ts f": 25 });
  const after = runOf({ calls: 45 }, { "a/x.ts f": 20, "a/x.ts g": 15, "a/z.ts f": 10 });

  test("a listing by file adds up the functions of each file, and starts with the largest", () => {
    expect(linesOf(formatRun(before, { by: "file", rows: 1 }))).toEqual([
      "plain per job",
      "calls 60",
      "a/x.ts 35",
    ]);
  });

  test("a comparison lists only the files that changed, including removed and new ones", () => {
    expect(linesOf(formatComparison(before, after, { by: "file", rows: 20 }))).toEqual([
      "plain, per job before after change",
      "calls 60 45 -25.0%",
      "a/y.ts 25 0 -100.0%",
      "a/z.ts 0 10 new",
    ]);
  });
});
