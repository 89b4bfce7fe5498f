/**
 * Bundles the checks in `access-checks.ts` with a server whose guards can be disabled one at a time, for mutation
 * testing.
 */
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative, sep } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";

/** A guard expression in the server's source, and the expression that replaces it. */
export interface Hole {
  /** Relative to `packages/server/src/`. */
  readonly file: string;
  /** An expression that occurs exactly once in the file. */
  readonly guard: string;
  readonly without: string;
}

type Checks = typeof import("./door-checks.ts");

export interface HoledChecks extends Pick<Checks, "CHECKS" | "Doors">, AsyncDisposable {
  /** Activates `mutant` and deactivates the previous one. */
  open(hole: Hole | undefined): void;
}

const SOURCE = fileURLToPath(new URL("..", import.meta.url));
/** Some dependencies are CommonJS and require Node's built-in modules at run time. */
const REQUIRE =
  'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);';

/** Builds one bundle for all mutants. Each guard checks at run time whether its mutant is active. */
export async function bundleHoles(holes: readonly Hole[]): Promise<HoledChecks> {
  const folder = await mkdtemp(join(tmpdir(), "kqueuey-holes-"));
  const outfile = join(folder, "checks.mjs");
  await build({
    entryPoints: [join(SOURCE, "testing", "door-checks.ts")],
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node20",
    conditions: ["dev"],
    banner: { js: REQUIRE },
    external: ["bufferutil", "utf-8-validate"],
    logLevel: "silent",
    plugins: [holing(holes)],
  });
  const { CHECKS, Doors }: Checks = await import(/* @vite-ignore */ pathToFileURL(outfile).href);
  return {
    CHECKS,
    Doors,
    open: (hole) => Reflect.set(globalThis, OPEN, hole === undefined ? -1 : holes.indexOf(hole)),
    [Symbol.asyncDispose]: () => rm(folder, { recursive: true }),
  };
}

const OPEN = "kqueueyOpenHole";

function holing(holes: readonly Hole[]): Plugin {
  return {
    name: "holes",
    setup: ({ onLoad }) => {
      onLoad({ filter: /\.ts$/ }, async ({ path }) => {
        const file = relative(SOURCE, path).split(sep).join("/");
        if (!holes.some((hole) => hole.file === file)) return undefined;
        let contents = await readFile(path, "utf8");
        for (const [at, hole] of holes.entries()) {
          if (hole.file === file) contents = withHole(contents, hole, at);
        }
        return { contents, loader: "ts" };
      });
    },
  };
}

/** Makes the guard switchable. Throws unless it occurs exactly once. */
function withHole(source: string, { file, guard, without }: Hole, at: number): string {
  const parts = source.split(guard);
  if (parts.length !== 2) {
    throw new Error(`${file} has the guard "${guard}" ${parts.length - 1} times, not once`);
  }
  return parts.join(`(globalThis.${OPEN} === ${at} ? (${without}) : (${guard}))`);
}
