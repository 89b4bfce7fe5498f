/** Shrinks a finding to a short program with simple arguments, and formats it for a reader. */

import { formatFailure } from "./failures/failure.ts";
import { REFERENCE } from "./layouts.ts";
import { checkProgram, type Finding, type Line, recordProgram } from "./program.ts";
import { show } from "./step.ts";

/** The most programs that shrinking tries by default. */
const ATTEMPTS_MAX = 200;

/** Removes ever shorter runs of lines, and then simplifies each line, for as long as the results still differ. */
export async function shrink(found: Finding, attemptsMax: number = ATTEMPTS_MAX): Promise<Finding> {
  const { lines: given } = found.program;
  const relevant = found.layout.hasFailures ? given : withLastFailures(given, 0);
  let best: Finding = { ...found, program: { ...found.program, lines: relevant } };
  let attempts = 0;
  const accepts = async (lines: readonly Line[]): Promise<boolean> => {
    if (attempts++ >= attemptsMax) return false;
    // Without the steps that it depends on, a step may fail its own assertion on the reference.
    const program = await recordProgram(found.program, lines).catch(() => undefined);
    const finding = program && (await checkProgram(program, found.layout));
    best = finding ?? best;
    return finding !== undefined;
  };
  // Most differences need only the latest failures, and a program with fewer failures is less sensitive to timing.
  for (const count of found.layout.hasFailures ? [0, 1, 2, 4] : []) {
    if (await accepts(withLastFailures(best.program.lines, count))) break;
  }
  for (let size = best.program.lines.length >> 1; size >= 1; size >>= 1) {
    // Later lines depend on earlier ones, so they are removed first. The last line shows the difference, and stays.
    for (let end = best.program.lines.length - 1; end >= size; end -= size) {
      if (end < best.program.lines.length)
        await accepts(best.program.lines.toSpliced(end - size, size));
    }
  }
  for (let at = 0; at < best.program.lines.length; at++) {
    let candidates = simplerLines(best.program.lines[at]);
    for (let line = candidates.shift(); line !== undefined; line = candidates.shift()) {
      if (await accepts(best.program.lines.with(at, line)))
        candidates = simplerLines(best.program.lines[at]);
    }
  }
  return best;
}

/** Formats a finding as its program, followed by the class of the check and the two values that differ. */
export function formatFinding({ program, layout, difference }: Finding): string {
  const lines = program.lines.map(({ step, node, slowNode, failure }) => {
    const notes = [
      node > 0 && `at node ${node}`,
      slowNode > 0 && `node ${slowNode} is slow`,
      layout.hasFailures && failure !== undefined && formatFailure(failure),
    ];
    const comment = notes.filter((note) => note !== false).join(", ");
    return `  ${step.text}${comment === "" ? "" : ` // ${comment}`}`;
  });
  // These two fields say when a step ended. All others are part of its result.
  const isTiming = ["round", "isLate"].includes(difference.path[0] ?? "");
  return [
    `Seed ${program.seed}:`,
    ...lines,
    `[${isTiming ? "time bound" : "safety"}] The last step differs in ${difference.path.join(".")}:`,
    `  ${REFERENCE.name}: ${show(difference.expected)}`,
    `  ${layout.name}: ${show(difference.actual)}`,
  ].join("\n");
}

function withLastFailures(lines: readonly Line[], count: number): Line[] {
  const kept = lines
    .filter(({ failure }) => failure !== undefined)
    .toReversed()
    .slice(0, count);
  return lines.map((line) => (kept.includes(line) ? line : { ...line, failure: undefined }));
}

function simplerLines(line: Line | undefined): Line[] {
  if (line === undefined) return [];
  return [
    ...(line.failure === undefined ? [] : [{ ...line, failure: undefined }]),
    ...line.step.simpler().map((step) => ({ ...line, step })),
    ...(line.node + line.slowNode === 0 ? [] : [{ ...line, node: 0, slowNode: 0 }]),
  ];
}
