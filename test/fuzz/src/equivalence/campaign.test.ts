/** Runs the equivalence test on fixed seeds until every operation has had an effect. */
import { expect, test } from "vitest";
import { PARTITIONED } from "./deployment.ts";
import { REQUIRED } from "./generators/table.ts";
import { checkOnClusters, checkProgram, generateProgram } from "./program.ts";
import { formatFinding, shrink } from "./shrink.ts";

/** These seeds run on every layout. A later seed runs on one, and only if it gives a further operation an effect. */
const SEEDS = 4;
const SEEDS_MAX = 200;

test("clusters agree with one node on programs in which every operation has an effect", async () => {
  let missing = REQUIRED;
  for (let seed = 1; seed <= (missing.length > 0 ? SEEDS_MAX : SEEDS); seed++) {
    const program = await generateProgram(seed, { focus: missing });
    if (seed > SEEDS && !missing.some((name) => program.effective.has(name))) continue;
    missing = missing.filter((name) => !program.effective.has(name));
    const finding = await (seed > SEEDS
      ? checkProgram(program, PARTITIONED)
      : checkOnClusters(program));
    if (finding !== undefined) expect.fail(formatFinding(await shrink(finding)));
  }
  expect(missing).toEqual([]);
});
