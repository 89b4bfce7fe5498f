/** Which tests reach a file, the closest first: by the number of imports between them. */
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path/posix";

/** `read` gives a file's text; paths are from the root of the repository. */
export class Imports {
  /** Who imports a file. */
  readonly #importers = new Map<string, string[]>();

  constructor(files: readonly string[], read: (file: string) => string) {
    for (const file of files)
      for (const imported of importsOf(file, read(file)))
        this.#importers.set(imported, [...(this.#importers.get(imported) ?? []), file]);
  }

  /** Tests that reach `file`: its own first, scripts, then the closest; those of other packages and properties later. */
  testsOf(file: string): string[] {
    const distance = new Map([[file, 0]]);
    for (const [at, far] of distance)
      for (const importer of this.#importers.get(at) ?? [])
        if (!distance.has(importer)) distance.set(importer, far + 1);
    const own = file.replace(/\.ts$/, "");
    const rank = (test: string): number => {
      if (OWN_TEST.exec(test)?.[1] === own) return OWN_RANK;
      const away = packageOf(test) === packageOf(file) ? 0 : 10;
      return (distance.get(test) ?? 0) + away + slowness(test);
    };
    const tests = [...distance.keys()].filter((each) => each.endsWith(".test.ts"));
    return tests.sort((a, b) => rank(a) - rank(b) || (a < b ? -1 : 1));
  }
}

const OWN_RANK = -100;
/** The file that a test beside it is about. */
const OWN_TEST = /^(.*?)(\.property|\.script)?\.test\.ts$/;

function slowness(test: string): number {
  // Scripts take a moment and go through everything.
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

/** All TypeScript files below `folder`. */
export function sourcesBelow(root: string, folder: string): string[] {
  return readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
    .filter((each) => each.isFile() && each.name.endsWith(".ts"))
    .map((each) => join(each.parentPath, each.name).slice(root.length + 1))
    .filter((path) => !/\/(node_modules|dist)\//.test(path))
    .sort();
}

export function readFrom(root: string): (file: string) => string {
  return (file) => readFileSync(join(root, file), "utf8");
}
