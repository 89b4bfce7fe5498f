/** Terminal output of a campaign, with a progress line. */

/** How often progress is printed when the output is not a terminal. */
const LINE_EVERY_MS = 15_000;

/**
 * Prints permanent lines and one progress line, which is overwritten on a terminal and printed periodically otherwise.
 */
export class ProgressPrinter {
  readonly #print: (line: string) => void;
  readonly #stream: NodeJS.WriteStream;
  #shown = false;
  #lastMs: number = performance.now();

  constructor(print: (line: string) => void, stream: NodeJS.WriteStream) {
    this.#print = print;
    this.#stream = stream;
  }

  print(line: string): void {
    if (this.#shown) this.#stream.write("\r\u001b[K");
    this.#shown = false;
    this.#print(line);
  }

  showProgress(line: string): void {
    if (this.#stream.isTTY) {
      this.#stream.write(`\r\u001b[K${line}`);
      this.#shown = true;
    } else if (performance.now() - this.#lastMs >= LINE_EVERY_MS) {
      this.#lastMs = performance.now();
      this.#print(line);
    }
  }
}
