/** Writes the results of `npm run sim:planted` as a Markdown table, next to the simulator's other output. */
import { mkdir, writeFile } from "node:fs/promises";
import type { HuntResult } from "./hunt.ts";

const FOLDER = new URL("../../../.kqueuey/sim/", import.meta.url);

/** Replaces the previous report. Every bug must have been caught. */
export async function writeReport(caught: readonly HuntResult[]): Promise<void> {
  const table = ["| Planted bug | Caught by | At seed |", "|---|---|---|", ...caught.map(rowOf)];
  await mkdir(FOLDER, { recursive: true });
  await writeFile(new URL("planted-bugs.md", FOLDER), `# Planted bugs\n\n${table.join("\n")}\n`);
}

function rowOf({ bug, outcome }: HuntResult): string {
  if (outcome.kind !== "caught") throw new Error(`${bug.name} was not caught`);
  return `| \`${bug.name}\` | \`${outcome.by}\` | ${outcome.seed} of at most ${bug.seedsMax} |`;
}
