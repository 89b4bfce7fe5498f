/** Tests how an exploration divides its time and reports failures. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { explore } from "./explore.ts";
import type { Search } from "./searches.ts";

const MINUTE_MS = 60_000;

function searchOf(name: string, weight: number, fixedMs?: number): Search {
  return {
    name,
    weight,
    program: (seed, ms) => ({
      steps: [[name, String(fixedMs ?? ms)]],
      env: { SEED: String(seed) },
    }),
  };
}

/** Explores for 20 virtual minutes. Only the search with the name "faulty" fails. */
async function exploreWith(...searches: readonly Search[]) {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-explore-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const minutes: Record<string, number> = {};
  let nowMs = 0;
  const totals = await explore(
    { searches, folder, durationMs: 20 * MINUTE_MS, workers: 1 },
    {
      nowMs: () => nowMs,
      print: () => undefined,
      run: async ({ steps }) => {
        const [name = "", ms] = steps.flat();
        const durationMs = Number(ms);
        nowMs += durationMs;
        minutes[name] = (minutes[name] ?? 0) + durationMs / MINUTE_MS;
        const outcome = name === "faulty" ? "failed" : "passed";
        return { outcome, durationMs, cpuMs: 0, output: "the shrunk plan" };
      },
    },
  );
  return { totals, minutes, folder };
}

test("each search gets time in proportion to its weight, also if its runs have a fixed length", async () => {
  const { minutes } = await exploreWith(searchOf("timed", 3), searchOf("fixed", 1, MINUTE_MS));
  expect(minutes).toEqual({ timed: 15, fixed: 5 });
});

test("a failure is counted and saved with its command, and the exploration continues", async () => {
  const { totals, folder } = await exploreWith(searchOf("faulty", 1), searchOf("correct", 3));
  expect(totals).toEqual({ passed: 3, failed: 1 });
  const reports = readdirSync(folder)
    .filter((name) => name.endsWith(".failed.log"))
    .map((name) => readFileSync(join(folder, name), "utf8"));
  expect(reports).toEqual([
    expect.stringMatching(/^SEED=\d+ node faulty 300000\nthe shrunk plan$/),
  ]);
});
