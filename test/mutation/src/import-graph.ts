/** Finds the tests that import a file directly or transitively, ranked by import distance. */
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path/posix";

/** The import graph of `files`. Paths are relative to the repository root, and `read` returns a file's text. */
export class ImportGraph {
  /** Maps each file to the files that import it. */
  readonly #importers = new Map<string, string[]>();

  constructor(files: readonly string[], read: (file: string) => string) {
    for (const file of files)
      for (const imported of importsOf(file, read(file)))
        this.#importers.set(imported, [...(this.#importers.get(imported) ?? []), file]);
  }

  /**
   * Returns the tests that import `file`: its own test first, then script tests, then the others by distance. Property
   * tests and tests of other packages rank later.
   */
  testsOf(file: string): string[] {
    const distance = new Map([[file, 0]]);
    for (const [at, depth] of distance)
      for (const importer of this.#importers.get(at) ?? [])
        if (!distance.has(importer)) distance.set(importer, depth + 1);
    const own = file.replace(/\.ts$/, "");
    const rank = (test: string): number => {
      if (OWN_TEST.exec(test)?.[1] === own) return OWN_RANK;
      const packagePenalty = packageOf(test) === packageOf(file) ? 0 : 10;
      return (distance.get(test) ?? 0) + packagePenalty + slowness(test);
    };
    const tests = [...distance.keys()].filter((each) => each.endsWith(".test.ts"));
    return tests.sort((a, b) => rank(a) - rank(b) || (a < b ? -1 : 1));
  }
}

const OWN_RANK = -100;
/** Captures the path of the source file that a sibling test covers. */
const OWN_TEST = /^(.*?)(\.property|\.script)?\.test\.ts$/;

function slowness(test: string): number {
  // Script tests are fast and cover a lot of code, so they run early.
  if (test.endsWith(".script.test.ts")) return -5;
  return test.endsWith(".property.test.ts") ? 5 : 0;
}

function packageOf(file: string): string {
  return file.split("/").slice(0, 2).join("/");
}

function importsOf(file: string, text: string): string[] {
  const found: string[] = [];
  for (const [, name = ""] of text.matchAll(/\b(?:from|import)\s*\(?\s*"([^"]+)"/g)) {
    const own = /^@kqueuey\/([a-z]+)(\/testing)?$/.exec(name);
    if (own !== null) found.push(`packages/${own[1]}/src${own[2] ?? ""}/index.ts`);
    else if (name.startsWith(".")) found.push(normalize(join(dirname(file), name)));
  }
  return found;
}

/** Lists all TypeScript files below `folder`. */
export function sourcesBelow(root: string, folder: string): string[] {
  return readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
    .filter((each) => each.isFile() && each.name.endsWith(".ts"))
    .map((each) => join(each.parentPath, each.name).slice(root.length + 1))
    .filter((path) => !/\/(node_modules|dist)\//.test(path))
    .sort();
}

/** Returns a function that reads files by their path relative to `root`. */
export function readFrom(root: string): (file: string) => string {
  return (file) => readFileSync(join(root, file), "utf8");
}
