/** Shrinks a finding to a short program with simple arguments, and formats it for a reader. */
import { REFERENCE } from "./deployment.ts";
import { checkProgram, type Finding, type Line, recordProgram } from "./program.ts";
import { show } from "./step.ts";

/** The most programs that shrinking tries by default. */
const ATTEMPTS_MAX = 200;

/** Removes ever shorter runs of lines, and then simplifies each line, for as long as the results still differ. */
export async function shrink(found: Finding, attemptsMax: number = ATTEMPTS_MAX): Promise<Finding> {
  let best = found;
  let attempts = 0;
  const accepts = async (lines: readonly Line[]): Promise<boolean> => {
    if (attempts++ >= attemptsMax) return false;
    const finding = await checkProgram(await recordProgram(found.program, lines), found.layout);
    best = finding ?? best;
    return finding !== undefined;
  };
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

/** Formats a finding as its program, followed by the two values that differ. */
export function formatFinding({ program, layout, difference }: Finding): string {
  const lines = program.lines.map(({ step, node, slowNode }) => {
    const notes = [node > 0 && `at node ${node}`, slowNode > 0 && `node ${slowNode} is slow`];
    const comment = notes.filter((note) => note !== false).join(", ");
    return `  ${step.text}${comment === "" ? "" : ` // ${comment}`}`;
  });
  return [
    `Seed ${program.seed}:`,
    ...lines,
    `The last step differs in ${difference.path.join(".")}:`,
    `  ${REFERENCE.name}: ${show(difference.expected)}`,
    `  ${layout.name}: ${show(difference.actual)}`,
  ].join("\n");
}

function simplerLines(line: Line | undefined): Line[] {
  if (line === undefined) return [];
  const simpler = line.step.simpler().map((step) => ({ ...line, step }));
  return line.node + line.slowNode === 0
    ? simpler
    : [...simpler, { ...line, node: 0, slowNode: 0 }];
}
