/** Generates the table of planted bugs in docs/internals/simulation.md from measured results. */
import { readFile, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import type { HuntResult } from "./hunt.ts";

const PAGE = fileURLToPath(new URL("../../../docs/internals/simulation.md", import.meta.url));
const BEGIN = "<!-- planted bugs: written by `npm run sim:planted -- --write-docs` -->";
const END = "<!-- end of planted bugs -->";

/** Replaces the table on the page. Every bug must have been caught. */
export async function writeTable(caught: readonly HuntResult[]): Promise<void> {
  const page = await readFile(PAGE, "utf8");
  const [before, rest] = split(page, BEGIN);
  const [, after] = split(rest, END);
  const table = ["| Planted bug | Caught by | At seed |", "|---|---|---|", ...caught.map(rowOf)];
  await writeFile(PAGE, `${before}${BEGIN}\n\n${table.join("\n")}\n\n${END}${after}`);
}

function rowOf({ bug, outcome }: HuntResult): string {
  if (outcome.kind !== "caught") throw new Error(`${bug.name} was not caught`);
  return `| \`${bug.name}\` | \`${outcome.by}\` | ${outcome.seed} of at most ${bug.seedsMax} |`;
}

function split(text: string, mark: string): [string, string] {
  const at = text.indexOf(mark);
  if (at < 0) throw new Error(`${PAGE} lacks the marker ${mark}`);
  return [text.slice(0, at), text.slice(at + mark.length)];
}
