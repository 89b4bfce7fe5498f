/** Runs the equivalence test on fixed seeds until every operation has had an effect. */
import { BatchRecord } from "@kqueuey/queue";
import { expect, onTestFinished, test, vi } from "vitest";
import { PARTITIONED } from "./layouts.ts";
import { checkOnClusters, checkProgram, generateProgram, PROGRAM_KINDS } from "./program.ts";
import { formatFinding, shrink } from "./shrink.ts";

/** These seeds run on every layout. A later seed runs on one, and only if it gives a further operation an effect. */
const SEEDS: Readonly<Record<string, number>> = { queues: 4, topics: 1 };
const SEEDS_MAX = 200;

test.each(PROGRAM_KINDS)(
  "clusters agree with one node on programs in which every operation on $name has an effect",
  { timeout: 900_000 },
  async (kind) => {
    const seeds = SEEDS[kind.name] ?? 0;
    let missing = kind.required;
    for (let seed = 1; seed <= (missing.length > 0 ? SEEDS_MAX : seeds); seed++) {
      const program = await generateProgram(seed, { kind, focus: missing });
      if (seed > seeds && !missing.some((name) => program.effective.has(name))) continue;
      missing = missing.filter((name) => !program.effective.has(name));
      const finding = await (seed > seeds
        ? checkProgram(program, PARTITIONED)
        : checkOnClusters(program));
      if (finding !== undefined) expect.fail(formatFinding(await shrink(finding)));
    }
    expect(missing).toEqual([]);
  },
);

test("programs reach stored batches with metadata, and read them as runs and as single records", async () => {
  const readers = (["copyMetadataLengths", "expand"] as const).map((name) =>
    vi.spyOn(BatchRecord.prototype, name),
  );
  onTestFinished(() => {
    vi.restoreAllMocks();
  });
  // Each new generator changes the program of every seed, so no single seed keeps reaching both readers.
  for (let seed = 1; seed <= 8 && readers.some(({ mock }) => mock.calls.length === 0); seed++) {
    const program = await generateProgram(seed, { focus: ["sendPacked"] });
    const finding = await checkProgram(program, PARTITIONED);
    if (finding !== undefined) expect.fail(formatFinding(await shrink(finding)));
  }
  for (const reader of readers) expect(reader).toHaveBeenCalled();
});
