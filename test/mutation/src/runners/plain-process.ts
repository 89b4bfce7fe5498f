/**
 * Runs a test file in a plain Node process, many times faster than Vitest does, by bundling it with all the code that
 * it imports. A test that needs more of Vitest than `vitest-shim.ts` provides fails here even without a mutant, and is
 * then run by `VitestProcess`.
 */
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";
import type { TestRequest, TestRunner } from "./test-runner.ts";
import { type TestResponse, WorkerProcess } from "./worker-process.ts";

const VITEST_SHIM = fileURLToPath(new URL("vitest-shim.ts", import.meta.url));
const LIMIT_MS = 30_000;
/** Matches files that may locate fixtures through `import.meta`, which must keep its original value in the bundle. */
const USES_IMPORT_META = /\/test(ing)?\/|\.test\.ts$/;
/** The process is restarted after this many runs, because imported bundles are never freed. */
const RUNS_MAX = 40;

/** The fast test runner. */
export class PlainProcess implements TestRunner {
  readonly name = "plain";
  readonly #root: string;
  readonly #process: WorkerProcess;
  #folder: string | undefined;
  #runs = 0;

  constructor(root: string) {
    this.#root = root;
    this.#process = new WorkerProcess(new URL("plain-worker.ts", import.meta.url), root);
  }

  async run(request: TestRequest): Promise<TestResponse | undefined> {
    // The bundle must be inside the repository, so that Node can resolve its dependencies.
    this.#folder ??= await mkdtemp(join(this.#root, ".kqueuey", "mutants", "plain-"));
    this.#runs += 1;
    if (this.#runs % RUNS_MAX === 0) await this.#process.stop();
    const path = join(this.#folder, `${this.#runs}.mjs`);
    try {
      await this.#bundle(request, path);
    } catch {
      return { failed: true };
    }
    const response = await this.#process.send({ path }, LIMIT_MS);
    await rm(path);
    return response;
  }

  async stop(): Promise<void> {
    await this.#process.stop();
    if (this.#folder !== undefined) await rm(this.#folder, { recursive: true, force: true });
    this.#folder = undefined;
  }

  async #bundle({ test, file, source }: TestRequest, outfile: string): Promise<void> {
    const replaced = file === undefined ? undefined : { path: join(this.#root, file), source };
    await build({
      entryPoints: [join(this.#root, test)],
      outfile,
      bundle: true,
      format: "esm",
      platform: "node",
      target: "node20",
      conditions: ["dev"],
      logLevel: "silent",
      plugins: [workspacePlugin(replaced)],
    });
  }
}

/** An esbuild plugin that bundles the workspace's code with one file replaced, and leaves dependencies external. */
function workspacePlugin(
  replaced: { readonly path: string; readonly source: string } | undefined,
): Plugin {
  return {
    name: "own-code",
    setup: ({ onLoad, onResolve }) => {
      onResolve({ filter: /^[^./]/ }, ({ path, kind }) => {
        if (kind === "entry-point" || path.startsWith("@kqueuey/")) return undefined;
        return { path: path === "vitest" ? VITEST_SHIM : path, external: true };
      });
      onLoad({ filter: /\.ts$/ }, async ({ path }) => {
        if (path === replaced?.path) return { contents: replaced.source, loader: "ts" };
        if (!USES_IMPORT_META.test(path)) return undefined;
        const contents = (await readFile(path, "utf8"))
          .replaceAll("import.meta.url", JSON.stringify(pathToFileURL(path).href))
          .replaceAll("import.meta.dirname", JSON.stringify(dirname(path)));
        return { contents, loader: "ts" };
      });
    },
  };
}
