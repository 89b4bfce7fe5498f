/** Reads the commands of the rehearsal from the manual, so that the manual cannot go stale. */
import { readFileSync } from "node:fs";

/** Returns the first code block or inline code of a page below `docs` that contains `text`. */
export function documented(page: string, text: string): string {
  const markdown = readFileSync(new URL(`../../../docs/${page}.md`, import.meta.url), "utf8");
  const snippets = Array.from(
    markdown.matchAll(/```\w+\n(.*?)```|`([^`]+)`/gs),
    ([, block, inline]) => block ?? inline ?? "",
  );
  const snippet = snippets.find((code) => code.includes(text));
  if (snippet === undefined) throw new Error(`docs/${page}.md has no code with "${text}"`);
  return snippet.trimEnd();
}
