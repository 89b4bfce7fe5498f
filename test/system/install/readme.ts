/** Extracts the example programs from Markdown pages and checks the pages' links. */
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** Writes each `js` code block of `readme` to the file named in its first line, after applying `change`. */
export function copyPrograms(readme: string, folder: string, change: (code: string) => string) {
  for (const [, name = "", code = ""] of readme.matchAll(/^```js\n\/\/ (\S+)\n([\s\S]*?)^```$/gm)) {
    writeFileSync(join(folder, name), change(code));
  }
}

/** Returns the relative links in the Markdown pages of `folder` whose targets do not exist. */
export function deadLinks(folder: string): string[] {
  const pages = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return pages
    .filter((name) => name.endsWith(".md") && statSync(join(folder, name)).isFile())
    .flatMap((name) => {
      const text = readFileSync(join(folder, name), "utf8");
      return Array.from(text.matchAll(/\]\((?!https?:|#)([^)#]+)/g), ([, target = ""]) => target)
        .filter((target) => !existsSync(join(folder, dirname(name), target)))
        .map((target) => `${name}: ${target}`);
    });
}
