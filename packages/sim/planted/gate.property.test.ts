/** Runs the short list of planted bugs as part of the full suite. */
import { expect, test } from "vitest";
import { PLANTED_BUGS } from "./catalogue.ts";
import { hunt } from "./hunt.ts";

const GATE = PLANTED_BUGS.filter((bug) => bug.gate === true);
const LIMIT_MS = 600_000;

test(
  "every planted bug on the short list is caught, and the unmodified code passes the same runs",
  async () => {
    // Other test files use the other cores, and each thread would compile the unmodified code again.
    const options = { threads: 1, firstSeed: 1, seedsMax: undefined, done: () => undefined };
    const caught = await hunt(GATE, options);
    const outcomes = caught.map(({ bug, outcome }) => `${bug.name}: ${outcome.kind}`);
    expect(outcomes).toEqual(GATE.map((bug) => `${bug.name}: caught`));
  },
  LIMIT_MS,
);
