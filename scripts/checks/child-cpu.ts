/** Measures the CPU time of child processes, which Node does not report. Linux adds it to the parent when they exit. */
import { readFileSync } from "node:fs";

/** Linux reports CPU time in hundredths of a second. */
const TICK_MS = 10;

let takenMs = childCpuMs();

/** Returns the CPU time of the children that have exited since the previous call, or 0 on other systems. */
export function takeChildCpuMs(): number {
  const beforeMs = takenMs;
  takenMs = childCpuMs();
  return takenMs - beforeMs;
}

function childCpuMs(): number {
  if (process.platform !== "linux") return 0;
  const stat = readFileSync("/proc/self/stat", "utf8");
  // Field 2 is the program's name, which may contain spaces. `cutime` and `cstime` are fields 16 and 17.
  const [user, system] = stat
    .slice(stat.lastIndexOf(")") + 2)
    .split(" ")
    .slice(13);
  return (Number(user) + Number(system)) * TICK_MS;
}
