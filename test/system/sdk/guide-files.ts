/** Extracts the programs of a guide, so that tests run the text that readers copy. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";

/**
 * Writes each code block that starts with a comment such as `# tasks.py` into a temporary folder, and returns that
 * folder. `replacements` adapts the guide's ports and other constants to the test, and each of them must occur.
 */
export function writeGuideFiles(
  guide: string,
  replacements: Readonly<Record<string, string>>,
): string {
  let text = readFileSync(new URL(`../../../docs/guides/${guide}`, import.meta.url), "utf8");
  for (const [from, to] of Object.entries(replacements)) {
    if (!text.includes(from)) throw new Error(`${guide} does not contain "${from}"`);
    text = text.replaceAll(from, to);
  }
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-guide-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  for (const [, name = "", source = ""] of text.matchAll(
    /^```(?:python\n#|js\n\/\/) (\w+\.(?:py|mjs))\n(.*?)^```$/gms,
  )) {
    writeFileSync(join(folder, name), source);
  }
  return folder;
}
