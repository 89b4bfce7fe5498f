/**
 * Generates and runs programs. A program is generated while it runs on the reference, so that its steps refer to
 * messages and receipts that exist. The finished list of steps can then run on any layout.
 */

import { inspect } from "node:util";
import { Prng } from "@kqueuey/base";
import { reportsPartialSearch } from "@kqueuey/stack";
import { Caller, describeFailure } from "./caller.ts";
import { Deployment, TICK_MS } from "./deployment.ts";
import { type Difference, findDifference } from "./difference.ts";
import { drawFailure, type Failure } from "./failures/failure.ts";
import { FailureCounts } from "./failures/failure-counts.ts";
import { toleranceOf } from "./freedoms.ts";
import {
  Choices,
  type Feature,
  KNOWN_DIFFERENCES,
  type ProgramKind,
} from "./generators/choices.ts";
import { QUEUE_PROGRAMS } from "./generators/table.ts";
import { CLUSTERS, type Layout, NODES, REFERENCE } from "./layouts.ts";
import type { Outcome, Step } from "./step.ts";
import { DRIFT_MS_MAX, FAILOVER_DELAY_MS_MAX, ROUND_MS, STALL_MS } from "./timing.ts";
import { TOPIC_PROGRAMS } from "./topics/table.ts";

/** A step, and how a cluster runs it. */
export interface Line {
  readonly step: Step;
  /** The node that takes the step's native calls, or 0 if the client chooses. */
  readonly node: number;
  /** The node that gets its peer frames late, or 0 for none. */
  readonly slowNode: number;
  /** Only a layout with failures injects it, and only if the cluster has recovered from the previous one. */
  readonly failure?: Failure | undefined;
}

/** A program, with its results on the reference. */
export interface Program {
  /** It also seeds the deployments. */
  readonly seed: number;
  /** The features and known differences that the program leaves out. */
  readonly without: readonly Feature[];
  readonly lines: readonly Line[];
  readonly results: readonly unknown[];
}

/** A program whose last line has another result on a cluster than on the reference. */
export interface Finding {
  readonly program: Program;
  readonly layout: Layout;
  readonly difference: Difference;
}

/** Options of `generateProgram`. */
export interface ProgramOptions {
  /** By default, the kind that has the first generator of `focus`. Without a focus, every fourth seed uses topics. */
  readonly kind?: ProgramKind | undefined;
  /** The features and known differences to leave out. By default these are all known differences. */
  readonly without?: readonly Feature[];
  /** The generators that together make about a third of the draws, if the seed has the features that they need. */
  readonly focus?: readonly string[];
}

/** All kinds of programs. */
export const PROGRAM_KINDS: readonly ProgramKind[] = [QUEUE_PROGRAMS, TOPIC_PROGRAMS];

const FOCUS_WEIGHT = 80;
/** The number of lines after which a program draws no further generator. */
const LINES = 100;

/** Generates the program of a seed. `effective` has the names of the generators whose operation had an effect. */
export async function generateProgram(
  seed: number,
  { without = KNOWN_DIFFERENCES, focus = [], kind = defaultKind(seed, focus) }: ProgramOptions = {},
): Promise<Program & { readonly effective: ReadonlySet<string> }> {
  const caller = new Caller(new Deployment(REFERENCE, seed));
  const choices = new Choices(seed, caller, without);
  const { random } = choices;
  // Failures have their own random numbers, so that a change to them leaves the steps of every seed as they are.
  const failureRandom = new Prng(seed).fork();
  const lines: Line[] = [];
  const results: unknown[] = [];
  const effective = new Set<string>();
  const append = async (steps: readonly Step[], name = ""): Promise<void> => {
    const slowNode = random.between(0, NODES);
    for (const step of steps) {
      const line = { step, slowNode, node: random.between(0, NODES) };
      const round = roundOf(caller.deployment);
      const { result, hasEffect } = await runLine(caller, line);
      const failure = drawFailure(failureRandom, NODES, roundOf(caller.deployment) > round);
      lines.push({ failure, ...line });
      results.push(result);
      if (hasEffect && caller.deployment.called.has(name)) effective.add(name);
    }
  };
  const weightOf = (name: string, weight: number): number =>
    focus.includes(name) ? Math.max(weight, Math.ceil(FOCUS_WEIGHT / focus.length)) : weight;
  const weighted = Object.entries(kind.generators)
    .filter(([, { needs = [] }]) => needs.every((feature) => choices.has(feature)))
    .flatMap((entry) => Array.from({ length: weightOf(entry[0], entry[1].weight) }, () => entry));
  await append(kind.openingSteps(choices));
  while (lines.length < LINES) {
    const [name, { generate }] = random.pick(weighted);
    await append(generate(choices), name);
  }
  await append(kind.closingSteps(choices));
  caller.deployment.stop();
  return { seed, without, lines, results, effective };
}

/** Runs lines on the reference. */
export async function recordProgram(
  { seed, without }: Pick<Program, "seed" | "without">,
  lines: readonly Line[],
): Promise<Program> {
  const caller = new Caller(new Deployment(REFERENCE, seed));
  const results: unknown[] = [];
  for (const line of lines) results.push((await runLine(caller, line)).result);
  caller.deployment.stop();
  return { seed, without, lines, results };
}

/** Runs a program on a layout, up to the first result that differs from the reference's. */
export async function checkProgram(
  program: Program,
  layout: Layout,
  counts: FailureCounts = new FailureCounts(),
): Promise<Finding | undefined> {
  const { seed, lines, results } = program;
  const deployment = new Deployment(layout, seed, counts);
  const caller = new Caller(deployment);
  try {
    for (const [at, line] of lines.entries()) {
      const startMs = deployment.elapsedMs;
      // A failed assertion is a difference, so that its program is shrunk and printed too.
      const { result } = await runLine(caller, line).catch((error: unknown) => ({
        result: { error },
      }));
      const delayMs = deployment.delayMsMax;
      const { recoveredAtMs } = deployment.failures;
      const hadFailover = recoveredAtMs > startMs - (startMs % ROUND_MS);
      if (hadFailover && delayMs > FAILOVER_DELAY_MS_MAX && delayMs < STALL_MS) {
        counts.shortenedRuns += 1;
        return undefined;
      }
      const { hasNewLeader, hasRestarted } = deployment;
      const mayHaveRetried = recoveredAtMs > startMs;
      const tolerance = toleranceOf({
        layout,
        delayMs,
        mayHaveRetried,
        hasNewLeader,
        hasRestarted,
      });
      const difference = findDifference(results[at], result, tolerance);
      if (difference === undefined) continue;
      if (deployment.hasPartialSearch && reportsPartialSearch(inspect(result, { depth: null }))) {
        counts.partialSearches += 1;
        return undefined;
      }
      const prefix = {
        ...program,
        lines: lines.slice(0, at + 1),
        results: results.slice(0, at + 1),
      };
      return { program: prefix, layout, difference };
    }
    return undefined;
  } finally {
    deployment.stop();
  }
}

/** Runs a program on each of the layouts, and returns the first finding. */
export async function checkOnClusters(
  program: Program,
  layouts: readonly Layout[] = CLUSTERS,
  counts?: FailureCounts,
): Promise<Finding | undefined> {
  for (const layout of layouts) {
    if (layout.hasFailures && program.lines.every(({ failure }) => failure === undefined)) continue;
    const finding = await checkProgram(program, layout, counts);
    if (finding !== undefined) return finding;
  }
  return undefined;
}

function defaultKind(seed: number, [focus]: readonly string[]): ProgramKind {
  const usesTopics = focus === undefined ? seed % 4 === 3 : focus in TOPIC_PROGRAMS.generators;
  return usesTopics ? TOPIC_PROGRAMS : QUEUE_PROGRAMS;
}

/** Runs one line on the deployment of the caller. */
export function runLine(caller: Caller, line: Line): Promise<Outcome> {
  return caller.deployment.runLine(line.slowNode, () => runStep(caller, line));
}

async function runStep(caller: Caller, { step, node, failure }: Line): Promise<Outcome> {
  const { deployment } = caller;
  caller.node = node;
  if (caller.allowsFailures) await deployment.awaitReports();
  // The retry of a call that waits in the background would race with the later steps of the round.
  if (deployment.layout.hasFailures && caller.waiting.length === 0) {
    await deployment.closeMovedClients();
    if (failure !== undefined) deployment.failures.arm(failure, node);
  }
  const { result, hasEffect } = await step
    .run(caller)
    .catch((error) => ({ result: describeFailure(error), hasEffect: false }));
  deployment.failures.endLine();
  // A purge ends the waits for results at the leader's next tick, which must not race with a deletion of the queue.
  if (caller.waiting.length > 0 && deployment.called.has("purgeQueue")) {
    await deployment.sleep(TICK_MS);
    await deployment.sleep(1);
  }
  // A call that stalls is a difference too.
  const isLate =
    deployment.elapsedMs % ROUND_MS > DRIFT_MS_MAX || deployment.delayMsMax > DRIFT_MS_MAX;
  return {
    hasEffect,
    result: { round: roundOf(deployment), isLate, result: caller.observe(result) },
  };
}

function roundOf({ elapsedMs }: Deployment): number {
  return Math.floor(elapsedMs / ROUND_MS);
}
