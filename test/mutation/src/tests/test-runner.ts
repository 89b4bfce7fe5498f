/** Who runs a test file with one source file replaced in memory. */
import type { Answer } from "./answering-process.ts";

export interface Order {
  /** The file that is replaced, from the root; undefined for the code as it is. */
  readonly file: string | undefined;
  readonly source: string;
  readonly test: string;
}

export interface TestRunner {
  readonly name: string;
  /** Undefined when the test hangs. */
  run(order: Order): Promise<Answer | undefined>;
  stop(): Promise<void>;
}
