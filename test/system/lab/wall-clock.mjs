/**
 * Preloaded into a node with `--import` to shift its wall clock by the number of milliseconds in a file, which it
 * rereads periodically. The monotonic clock and other processes are not affected.
 */
import { readFileSync } from "node:fs";

const RELOAD_EVERY_MS = 50;
const path = process.env.SYSTEM_TEST_CLOCK_FILE;
const RealDate = Date;
let offsetMs = 0;

function reloadOffset() {
  try {
    offsetMs = Number(readFileSync(path, "utf8")) || 0;
  } catch {
    // The file does not exist at the moment. Keep the current offset.
  }
}

if (path !== undefined) {
  reloadOffset();
  setInterval(reloadOffset, RELOAD_EVERY_MS).unref();
  globalThis.Date = class ShiftedDate extends RealDate {
    constructor(...args) {
      if (args.length === 0) super(RealDate.now() + offsetMs);
      else super(...args);
    }

    static now() {
      return RealDate.now() + offsetMs;
    }
  };
}
