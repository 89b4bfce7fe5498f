/** Runs a test file under real Vitest in a child process. This is slower than `PlainProcess` but supports any test. */

import type { TestRequest, TestRunner } from "./test-runner.ts";
import { type TestResponse, WorkerProcess } from "./worker-process.ts";

const LIMIT_MS = 120_000;

/** The fallback test runner. */
export class VitestProcess implements TestRunner {
  readonly name = "vitest";
  readonly #process: WorkerProcess;
  /** The file that was replaced most recently. */
  #file: string | undefined;

  constructor(root: string) {
    this.#process = new WorkerProcess(new URL("vitest-worker.ts", import.meta.url), root);
  }

  async run(request: TestRequest): Promise<TestResponse | undefined> {
    // Vitest may keep a cached copy of the previously mutated file, so each mutated file gets a new process.
    if (request.file !== undefined && request.file !== this.#file) {
      await this.stop();
      this.#file = request.file;
    }
    return this.#process.send({ ...request }, LIMIT_MS);
  }

  async stop(): Promise<void> {
    await this.#process.stop();
  }
}
