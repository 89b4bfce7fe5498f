/** Tests the chart that is drawn from saved results. */
import { expect, test } from "vitest";
import { drawChart } from "./chart.ts";
import type { Result } from "./results.ts";
import type { ChartOptions } from "./workload.ts";

const [RATE, COST] = ["Busy: jobs/s", "Idle: CPU"];
const CHART: ChartOptions = {
  title: "Ours & theirs",
  metric: "result",
  systems: ["kqueuey", "peer"],
  panels: [
    { caseTitle: RATE, better: "higher" },
    { caseTitle: COST, better: "lower" },
  ],
};

function resultOf(...rows: readonly [string, string, number][]): Result {
  return {
    workload: "fleet",
    machine: { cpu: "", cores: 2, memoryGiB: 8, system: "", node: "", commit: "abc", at: "" },
    command: "",
    versions: { peer: "Peer 1.0", other: "Other 2.0" },
    samples: rows.map(([name, caseTitle, result]) => ({
      system: { name, title: name, variant: "" },
      caseTitle,
      run: 0,
      round: 0,
      values: { result },
    })),
    notes: [],
  };
}

test("a chart marks the best median of each panel, also if it is a peer's", () => {
  const result = resultOf(
    ["kqueuey", RATE, 200],
    ["peer", RATE, 100],
    ["kqueuey", COST, 20],
    ["peer", COST, 8],
  );
  const svg = drawChart(CHART, result) ?? "";
  const bold = [...svg.matchAll(/class="strong"[^>]*>([^<]*)/g)].map(([, content]) => content);
  expect(bold).toEqual(["Busy", "kqueuey", "200", "Idle", "peer", "8"]);
  const widths = [...svg.matchAll(/class="(?:ours|peer)".* width="(\d+)"/g)].map(([, w]) => w);
  expect(widths).toEqual(["250", "125", "250", "100"]);
  expect(svg).toContain("<title>Ours &amp; theirs</title>");
});

test("a chart shows only its own systems, and only the cases that compare two of them", () => {
  const alone: [string, string, number][] = [
    ["kqueuey", COST, 20],
    ["other", COST, 30],
  ];
  expect(drawChart(CHART, resultOf(...alone))).toBeUndefined();
  const svg = drawChart(CHART, resultOf(...alone, ["kqueuey", RATE, 2], ["peer", RATE, 1]));
  expect(svg).toContain("Peer 1.0");
  expect(svg).not.toMatch(/Idle|other/i);
});
