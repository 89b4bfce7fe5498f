/**
 * Detects that the npm process that started this script has exited. npm runs a script through a shell, and killing npm
 * signals neither the shell nor the script, so both would keep running. The CLI has the same check; this copy is plain
 * JavaScript, because it runs before the build.
 */
import { readFileSync } from "node:fs";

/** npm sets this variable for the scripts that it runs, and their children inherit it. */
const MARK = "npm_lifecycle_event";

/** Maps each process between this one and npm (exclusive) to its parent at startup. */
const parents = new Map();
for (let pid = process.pid; !parents.has(pid) && isUnderNpm(pid); pid = parents.get(pid)) {
  parents.set(pid, parentOf(pid));
}

/** Whether npm, or a process between npm and this script, has exited. Its children then have a new parent. */
export function hasNpmExited() {
  return [...parents].some(([pid, parent]) => parentOf(pid) !== parent);
}

function isUnderNpm(pid) {
  if (pid === process.pid) return MARK in process.env;
  try {
    return readFileSync(`/proc/${pid}/environ`, "latin1").includes(`${MARK}=`);
  } catch {
    return false;
  }
}

function parentOf(pid) {
  if (pid === process.pid) return process.ppid;
  try {
    // The process name, in parentheses, may itself contain spaces and parentheses.
    const [parent] = readFileSync(`/proc/${pid}/stat`, "latin1").match(/(?<=.*\) \S )\d+/) ?? [];
    return Number(parent);
  } catch {
    return undefined;
  }
}
