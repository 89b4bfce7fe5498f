/** Checks that injected failures take effect, repeat exactly and can be shrunk. */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { endRound } from "../generators/inspection.ts";
import { send } from "../generators/messages.ts";
import { FAILING } from "../layouts.ts";
import { checkProgram, type Line, recordProgram } from "../program.ts";
import { formatFinding, shrink } from "../shrink.ts";
import { type Step, step } from "../step.ts";
import { STALL_MS } from "../timing.ts";
import type { Failure } from "./failure.ts";
import { FailureCounts } from "./failure-counts.ts";

const KILL: Failure = {
  kind: "kill",
  victim: "the leader of group 0",
  offsetMs: 0,
  hops: 1,
  duration: 3_000,
};
const CREATE = step("createQueue('q')", ({ client }) => client.createQueue("q"));

function line(given: Step, failure?: Failure): Line {
  return { step: given, node: 1, slowNode: 0, failure };
}

async function check(lines: readonly Line[]) {
  const counts = new FailureCounts();
  const finding = await checkProgram(
    await recordProgram({ seed: 1, without: [] }, lines),
    FAILING,
    counts,
  );
  return { finding, counts };
}

/** A step that differs from the reference once group 0 has had another election since `rememberTerm`. */
function termSteps() {
  let term = 0;
  return {
    rememberTerm: step("rememberTerm()", async ({ client }) => {
      term = (await client.clusterStatus()).term;
    }),
    hasNewTerm: step(
      "hasNewTerm()",
      async ({ client }) => (await client.clusterStatus()).term > term,
    ),
  };
}

test("a long pause deposes the leader", async () => {
  const { rememberTerm, hasNewTerm } = termSteps();
  const pause: Failure = {
    ...KILL,
    kind: "pause",
    offsetMs: 6_000,
    duration: "until the next round",
  };
  const { finding, counts } = await check([
    line(rememberTerm),
    line(endRound(), pause),
    line(hasNewTerm),
  ]);
  expect(finding?.difference).toEqual({ path: ["result"], expected: false, actual: true });
  expect(counts).toMatchObject({ kills: 0, pauses: 1, ofLeaders: 1 });
});

test("two runs of a program with failures end at the same time", async () => {
  const lines = [
    line(CREATE),
    line(send("q", [{ body: "m" }]), { ...KILL, victim: "the writing leader", duration: 0 }),
    line(step("clock()", async ({ deployment }) => deployment.elapsedMs)),
  ];
  const first = await check(lines);
  expect(first.finding?.difference.actual).toBeTypeOf("number");
  expect(first.counts).toMatchObject({ kills: 1, restarts: 1, ofLeaders: 1, duringCalls: 1 });
  expect(await check(lines)).toEqual(first);
});

test("shrinking keeps the failure that a difference needs and removes the others", async () => {
  const slowCreation = step("isCreationSlow()", async (caller) => {
    await CREATE.run(caller);
    return caller.deployment.delayMsMax >= 150;
  });
  const { finding } = await check([
    line(endRound(), { ...KILL, offsetMs: 2_000, duration: 20 }),
    line(slowCreation, { ...KILL, kind: "pause", duration: 150 }),
  ]);
  expect(
    formatFinding(await shrink(must(finding, "a finding")))
      .split("\n")
      .slice(1, -3),
  ).toEqual(["  isCreationSlow() // pause the leader of group 0 for 150 ms after 1 hops"]);
});

test.each([
  { duration: 1_000, shortenedRuns: 1, path: undefined },
  { duration: STALL_MS, shortenedRuns: 0, path: "isLate" },
])(
  "a call that a failure delays by $duration ms differs in $path",
  async ({ duration, shortenedRuns, path }) => {
    const { finding, counts } = await check([
      line(CREATE, { ...KILL, kind: "pause", victim: "the called node", duration }),
    ]);
    expect([finding?.difference.path[0], counts.shortenedRuns]).toEqual([path, shortenedRuns]);
  },
);
