/** A Vitest reporter that keeps the number of finished test files in a file, from which the check runner shows it. */
import { writeFileSync } from "node:fs";
import type { Reporter, Vitest } from "vitest/node";

/** Writes a text such as "12 of 640 files done" to the file that `--outputFile.progress` names. */
export default class ProgressReporter implements Reporter {
  #path: string | undefined;
  #total = 0;
  #done = 0;

  onInit({ config }: { readonly config: Pick<Vitest["config"], "outputFile"> }): void {
    const { outputFile } = config;
    this.#path = typeof outputFile === "object" ? outputFile["progress"] : undefined;
  }

  onTestRunStart(files: readonly unknown[]): void {
    this.#total = files.length;
    this.#write();
  }

  onTestModuleEnd(): void {
    this.#done += 1;
    this.#write();
  }

  #write(): void {
    if (this.#path !== undefined)
      writeFileSync(this.#path, `${this.#done} of ${this.#total} files done`);
  }
}
