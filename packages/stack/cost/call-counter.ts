/**
 * Counts the calls of each function in this process with V8's precise coverage. That mode turns the optimising
 * compilers off and keeps all bytecode, so the counts depend neither on inlining nor on garbage collection.
 */
import { readFileSync } from "node:fs";
import type { Profiler } from "node:inspector";
import { Session } from "node:inspector/promises";
import { fileURLToPath } from "node:url";
import type { Amounts } from "./measurement.ts";

/** The comment with which esbuild starts the code of each input file. */
const FILE_COMMENT = /\n\/\/ (\S+\.[cm]?[jt]s)(?=\n)/g;
/** The compiled files of the product. The simulator's own code comes from `src`, so it never matches. */
const PRODUCT_FILE = /^packages\/([^/]+)\/dist\/(?!testing\/)(.+)\.js$/;
const LIBRARY_FILE = /^.*node_modules\/(.+)$/;

/** Counts the calls of the shipped functions in one bundle. The working directory must be the repository's root. */
export class CallCounter {
  readonly #session = new Session();
  readonly #bundleUrl: string;

  constructor(bundleUrl: string) {
    this.#bundleUrl = bundleUrl;
  }

  /** Starts to count. It must be called before the code runs, because V8 can miss the calls of earlier closures. */
  async start(): Promise<void> {
    this.#session.connect();
    await this.#session.post("Profiler.enable");
    await this.#session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: false });
  }

  /** Sets all counts to zero. */
  async reset(): Promise<void> {
    await this.#session.post("Profiler.takePreciseCoverage");
  }

  /** Returns the calls since `reset`, with keys such as "replica/node/node.ts run". */
  async take(): Promise<Amounts> {
    const { result } = await this.#session.post("Profiler.takePreciseCoverage");
    const functions = result.find(({ url }) => url === this.#bundleUrl)?.functions ?? [];
    const bundle = readFileSync(fileURLToPath(this.#bundleUrl), "utf8");
    const calls: Record<string, number> = {};
    for (const [path, called] of groupByFile(bundle, functions)) {
      const file = shippedName(path);
      if (file === undefined) continue;
      const source = readFileSync(path, "utf8");
      for (const { name, count } of called) {
        const key = `${file} ${originalName(name, source)}`;
        calls[key] = (calls[key] ?? 0) + count;
      }
    }
    return calls;
  }
}

/** Assigns each called function to the input file in whose part of the bundle it starts. */
function groupByFile(
  bundle: string,
  functions: readonly Profiler.FunctionCoverage[],
): Map<string, { name: string; count: number }[]> {
  const called = functions
    .flatMap(({ functionName: name, ranges }) => ranges.map((range) => ({ name, ...range })))
    .filter(({ count }) => count > 0)
    .sort((a, b) => a.startOffset - b.startOffset);
  const comments = [...bundle.matchAll(FILE_COMMENT)];
  const files = new Map<string, { name: string; count: number }[]>();
  let next = 0;
  for (const each of called) {
    while ((comments[next]?.index ?? Number.POSITIVE_INFINITY) < each.startOffset) next += 1;
    const path = comments[next - 1]?.[1] ?? "";
    files.set(path, [...(files.get(path) ?? []), each]);
  }
  return files;
}

/** Returns the name of a shipped file, which starts with its package. All dependencies count as one package. */
function shippedName(path: string): string | undefined {
  if (PRODUCT_FILE.test(path)) return path.replace(PRODUCT_FILE, "$1/$2.ts");
  return LIBRARY_FILE.test(path) ? path.replace(LIBRARY_FILE, "libraries/$1") : undefined;
}

/** Removes what esbuild adds to a name to make it unique: a number at the end, and for a class a leading underscore. */
function originalName(name: string, source: string): string {
  const shorter = name.replace(/^_|\d$/, "");
  if (shorter === name || source.includes(name)) return name || "(anonymous)";
  return originalName(shorter, source);
}
