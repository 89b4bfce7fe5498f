/** The child process of `PlainProcess`. It imports a bundled test file and runs its tests until the first failure. */

import process from "node:process";
import { pathToFileURL } from "node:url";
import { type File, startTests, type Test, type VitestRunner } from "@vitest/runner";
import "../../../../scripts/property-seed.ts";

const TIMEOUT_MS = 60_000;

class Runner implements VitestRunner {
  readonly config: VitestRunner["config"] = {
    root: process.cwd(),
    setupFiles: [],
    name: undefined,
    passWithNoTests: false,
    testNamePattern: undefined,
    allowOnly: true,
    sequence: { seed: 1, hooks: "stack", setupFiles: "list" },
    chaiConfig: undefined,
    maxConcurrency: 1,
    testTimeout: TIMEOUT_MS,
    hookTimeout: TIMEOUT_MS,
    retry: 0,
    includeTaskLocation: false,
    tags: [],
    tagsFilter: undefined,
    strictTags: false,
  };
  failed = false;

  importFile(path: string): unknown {
    return import(pathToFileURL(path).href);
  }

  onBeforeRunTask(test: Test): void {
    if (this.failed) test.mode = "skip";
  }

  onAfterRunTask(test: Test): void {
    if (test.result?.state === "fail") this.failed = true;
  }
}

async function run(path: string): Promise<boolean> {
  const runner = new Runner();
  const files: File[] = await startTests([path], runner);
  return runner.failed || files.some(({ result }) => result?.state !== "pass");
}

// An unhandled rejection fails the test file that caused it.
let hadUnhandledRejection = false;
process.on("unhandledRejection", () => {
  hadUnhandledRejection = true;
});
process.on("message", ({ path }: { readonly path: string }) => {
  hadUnhandledRejection = false;
  const respond = (failed: boolean): void => {
    process.send?.({ failed: failed || hadUnhandledRejection });
  };
  run(path).then(respond, () => respond(true));
});
process.send?.("ready");
