/** Tests the tables of the report, and their publication in a page. */
import { expect, test } from "vitest";
import { addSection, formatResult, replaceSection, type TableOptions } from "./report.ts";
import type { Result, Sample } from "./results.ts";

const TABLE: TableOptions = { name: "jobs", title: "jobs", metrics: { perSecond: "Jobs/s" } };
const MACHINE = {
  cpu: "CPU",
  cores: 2,
  memoryGiB: 8,
  system: "linux",
  node: "v24",
  commit: "abc",
  at: "2027-01-01",
};

function series(name: string, caseTitle: string, rates: readonly number[]): Sample[] {
  const system = { name, title: name, variant: "fsync" };
  return rates.map((perSecond, round) => ({
    system,
    caseTitle,
    run: 0,
    round,
    values: { perSecond },
  }));
}

function resultOf(...all: readonly Sample[][]): Result {
  return {
    workload: "jobs",
    machine: MACHINE,
    command: "npm run bench",
    versions: {},
    samples: all.flat(),
    notes: [],
  };
}

test("a ratio compares samples of the same round, and skips a round that has no partner", () => {
  const result = resultOf(series("kqueuey", "", [10, 40, 90]), series("peer", "", [5, 10]));
  expect(formatResult(TABLE, result).replaceAll(/ +/g, " ")).toContain(
    "| peer (fsync) | 7.5 (5–10) | 3 (2–4) |",
  );
});

test("a case that a peer lacks is compared only with the first case", () => {
  const result = resultOf(
    series("kqueuey", "plain", [80]),
    series("peer", "plain", [10]),
    series("kqueuey", "topic", [20]),
  );
  const text = formatResult({ caseRatio: "Of plain", ...TABLE }, result).replaceAll(/ +/g, " ");
  expect(text).toContain("| plain | 80 | 1 | 10 | 8 |\n| topic | 20 | 0.25 | | |");
});

test("publishing replaces one section, shows its failures and leaves out the baseline", () => {
  const page = "before\n<!-- jobs: begin -->\noutdated\n<!-- jobs: end -->\nafter\n";
  const result = resultOf(series("baseline", "", [1]), series("kqueuey", "", [2]));
  result.notes.push("Failed (peer)");
  const published = replaceSection(page, TABLE, result);
  expect(published).toMatch(/^before\n.*kqueuey \(fsync\) \| 2 \|.*Failed \(peer\).*\nafter\n$/s);
  expect(published).not.toMatch(/outdated|baseline/);
  expect(replaceSection(published, TABLE, result)).toBe(published);
  expect(() => replaceSection("no markers", TABLE, result)).toThrow("<!-- jobs: begin -->");
});

test("a published table names its machine unless the introduction does", () => {
  const markers = "<!-- jobs: begin -->\n<!-- jobs: end -->";
  const result = resultOf(series("kqueuey", "", [2]));
  const { cpu, cores, node } = result.machine;
  const machine = `(${cpu}, ${cores} cores, Node ${node})`;
  for (const introduction of ["One machine (another).", `One machine ${machine}.`]) {
    const published = replaceSection(`${introduction}\n${markers}`, TABLE, result);
    expect(published.split(machine)).toHaveLength(2);
  }
});

test("cases with different units are compared with the peers but not with each other", () => {
  const result = resultOf(
    series("kqueuey", "rate", [80]),
    series("kqueuey", "cost", [6]),
    series("peer", "cost", [2]),
  );
  const table = formatResult({ ...TABLE, caseRatio: false }, result);
  expect(table.replaceAll(/ +/g, " ")).toContain("| cost | 6 | 2 | 3 |");
});

test("a table is followed by the versions of its peers", () => {
  const result = { ...resultOf(series("kqueuey", "", [2])), versions: { peer: "Peer 1.0" } };
  expect(formatResult(TABLE, result)).toMatch(/\|\n\nVersions: Peer 1\.0\.$/);
});

test("a missing section is added once, before the next section that the page has", () => {
  const section = (name: string): string => `<!-- ${name}: begin -->\n<!-- ${name}: end -->\n\n`;
  const order = ["a", "b", "c", "d"];
  const page = addSection(section("a") + section("d"), "b", order);
  expect(page).toBe(section("a") + section("b") + section("d"));
  expect(addSection(page, "b", order)).toBe(page);
});

test("a case is compared with the first case that has the same load", () => {
  const withLoad = (loadTitle: string, caseTitle: string, rate: number): Sample[] =>
    series("kqueuey", caseTitle, [rate]).map((sample) => ({ ...sample, loadTitle }));
  const result = resultOf(
    withLoad("Batches", "A", 80),
    withLoad("Batches", "B", 160),
    withLoad("Jobs", "C", 10),
    withLoad("Jobs", "D", 5),
  );
  const text = formatResult({ caseRatio: "Ratio", ...TABLE }, result).replaceAll(/ +/g, " ");
  expect(text).toContain("| B | 160 | 2 |\n| C | 10 | 1 |\n| D | 5 | 0.5 |");
});

test("a colon in the title of a case does not change its reference", () => {
  const result = resultOf(series("kqueuey", "Plain", [80]), series("kqueuey", "FIFO: 9", [40]));
  const text = formatResult({ caseRatio: "Ratio", ...TABLE }, result).replaceAll(/ +/g, " ");
  expect(text).toContain("| FIFO: 9 | 40 | 0.5 |");
});
