/** Shifts the wall clock of a fixture's processes, so that the date on which a test runs has no effect. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";

const WALL_CLOCK = new URL("../lab/wall-clock.mjs", import.meta.url).href;
const CLOCK_FILE = "clock";

/** Returns the environment that makes a process use the shifted clock of the cluster in `folder`. */
export function clockOf(folder: string): Record<string, string> {
  return {
    NODE_OPTIONS: `--import ${WALL_CLOCK}`,
    SYSTEM_TEST_CLOCK_FILE: join(folder, CLOCK_FILE),
  };
}

/** Sets the clock of the cluster in `folder` to `timeMs`, from which it keeps running. Returns that clock. */
export function setClock(folder: string, timeMs: number): () => number {
  const offsetMs = timeMs - Date.now();
  writeFileSync(join(folder, CLOCK_FILE), String(offsetMs));
  return () => Date.now() + offsetMs;
}
