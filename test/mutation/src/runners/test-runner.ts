/** The interface for running a test file with one source file replaced in memory. */
import type { TestResponse } from "./worker-process.ts";

/** A test file to run, and the source text that replaces `file` during the run. */
export interface TestRequest {
  /** The path of the replaced file from the repository root, or undefined to run the unmutated code. */
  readonly file: string | undefined;
  readonly source: string;
  readonly test: string;
}

/** Runs test files in a child process. */
export interface TestRunner {
  readonly name: string;
  /** Runs the test. Returns undefined if it hangs. */
  run(request: TestRequest): Promise<TestResponse | undefined>;
  stop(): Promise<void>;
}
