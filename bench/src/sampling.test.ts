/** Tests the order of samples, and that a failure affects only its own series. */
import { expect, test } from "vitest";
import { Run } from "./run.ts";
import { sampleInTurns } from "./sampling.ts";
import { kqueuey } from "./systems/kqueuey.ts";

test("samples alternate, and a failed series is reported once while the others continue", async () => {
  const events: string[] = [];
  const settings = {
    warmUpSeconds: 0,
    samples: 3,
    seconds: 1,
    cases: [],
    scalePercent: 100,
    cgroup: undefined,
  };
  const run = new Run([], settings, {
    onSample: ({ caseTitle, round }) => events.push(`${caseTitle}${round}`),
    onFailure: (what) => events.push(`failed: ${what}`),
  });
  const series = ["a", "b", "c"].map((caseTitle) => ({
    system: kqueuey,
    caseTitle,
    sample: () => (caseTitle === "b" ? Promise.reject(new Error("broken")) : Promise.resolve({})),
  }));
  await sampleInTurns(run, series);
  expect(events).toEqual(["a0", "failed: KQueuey, b", "c0", "c1", "a1", "a2", "c2"]);
});
