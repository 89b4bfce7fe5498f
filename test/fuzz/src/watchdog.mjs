/**
 * The watchdog thread. When the main thread spends too long on one input, it saves that input to a file and kills the
 * process. It is plain JavaScript because Node loads a worker's entry file without the TypeScript loader.
 */
import { writeFileSync, writeSync } from "node:fs";
import { workerData } from "node:worker_threads";

const { state, bytes, limitMs, path } = workerData;
const words = new Int32Array(state);
let seen = -1;
let sinceMs = performance.now();

setInterval(() => {
  const [inputNumber = 0, length = 0, busy = 0] = words;
  if (inputNumber !== seen || busy === 0) {
    seen = inputNumber;
    sinceMs = performance.now();
  } else if (performance.now() - sinceMs > limitMs) {
    writeFileSync(path, new Uint8Array(bytes).slice(0, length));
    writeSync(2, `HANG: an input did not finish within ${limitMs} ms; it was saved to ${path}\n`);
    process.kill(process.pid, "SIGKILL");
  }
}, 500);
