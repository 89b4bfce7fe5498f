/** Runs any test, in a process of vitest. */
import { type Answer, AnsweringProcess } from "./answering-process.ts";
import type { Order, TestRunner } from "./test-runner.ts";

const LIMIT_MS = 120_000;

export class VitestProcess implements TestRunner {
  readonly name = "vitest";
  readonly #process: AnsweringProcess;
  /** The file that was replaced last. */
  #file: string | undefined;

  constructor(root: string) {
    this.#process = new AnsweringProcess(new URL("vitest-worker.ts", import.meta.url), root);
  }

  async run(order: Order): Promise<Answer | undefined> {
    // Tests may go on to see a file as it was replaced last, so each file gets a process of its own.
    if (order.file !== undefined && order.file !== this.#file) {
      await this.stop();
      this.#file = order.file;
    }
    return this.#process.ask({ ...order }, LIMIT_MS);
  }

  async stop(): Promise<void> {
    await this.#process.stop();
  }
}
