/**
 * Mutation testing of access control. Bundles the checks in `access-checks.ts` with a copy of the server in which each
 * security check ("guard") can be disabled at run time, one at a time.
 */
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative, sep } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";

/** A guard expression in the server's source, and the expression that replaces it. */
export interface Mutant {
  /** Relative to `packages/server/src/`. */
  readonly file: string;
  /** An expression that occurs exactly once in the file. */
  readonly guard: string;
  readonly replacement: string;
}

type Checks = typeof import("./access-checks.ts");

export interface MutatedChecks extends Pick<Checks, "CHECKS" | "AccessFixture">, AsyncDisposable {
  /** Activates `mutant` and deactivates the previous one. */
  activate(mutant: Mutant | undefined): void;
}

const SOURCE = fileURLToPath(new URL("../../src", import.meta.url));
/** Some dependencies are CommonJS and require Node's built-in modules at run time. */
const REQUIRE =
  'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);';

/** Builds one bundle for all mutants. Each guard checks at run time whether its mutant is active. */
export async function bundleMutants(mutants: readonly Mutant[]): Promise<MutatedChecks> {
  const folder = await mkdtemp(join(tmpdir(), "kqueuey-mutants-"));
  const outfile = join(folder, "checks.mjs");
  await build({
    entryPoints: [fileURLToPath(new URL("access-checks.ts", import.meta.url))],
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node20",
    conditions: ["dev"],
    banner: { js: REQUIRE },
    external: ["bufferutil", "utf-8-validate"],
    logLevel: "silent",
    plugins: [mutationPlugin(mutants)],
  });
  const { CHECKS, AccessFixture }: Checks = await import(
    /* @vite-ignore */ pathToFileURL(outfile).href
  );
  return {
    CHECKS,
    AccessFixture,
    activate: (mutant) =>
      Reflect.set(globalThis, ACTIVE_MUTANT, mutant === undefined ? -1 : mutants.indexOf(mutant)),
    [Symbol.asyncDispose]: () => rm(folder, { recursive: true }),
  };
}

const ACTIVE_MUTANT = "kqueueyActiveMutant";

function mutationPlugin(mutants: readonly Mutant[]): Plugin {
  return {
    name: "mutants",
    setup: ({ onLoad }) => {
      onLoad({ filter: /\.ts$/ }, async ({ path }) => {
        const file = relative(SOURCE, path).split(sep).join("/");
        if (!mutants.some((mutant) => mutant.file === file)) return undefined;
        let contents = await readFile(path, "utf8");
        for (const [at, mutant] of mutants.entries()) {
          if (mutant.file === file) contents = withMutant(contents, mutant, at);
        }
        return { contents, loader: "ts" };
      });
    },
  };
}

/** Makes the guard switchable. Throws unless it occurs exactly once. */
function withMutant(source: string, { file, guard, replacement }: Mutant, at: number): string {
  const parts = source.split(guard);
  if (parts.length !== 2) {
    throw new Error(
      `${file} contains the guard "${guard}" ${parts.length - 1} times instead of once`,
    );
  }
  return parts.join(`(globalThis.${ACTIVE_MUTANT} === ${at} ? (${replacement}) : (${guard}))`);
}
