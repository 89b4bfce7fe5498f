/**
 * Detects when the npm process that started this program exits.
 *
 * npm and npx run a program through a shell, so killing npm (from a CI job, a supervisor or a test) does not reach the
 * program, which would hold its ports forever. A program started by npm therefore stops with npm. A program started
 * directly from a shell outlives the shell, as `nohup` requires.
 */
import { readFileSync } from "node:fs";

/** What the watch needs to know about a process. */
export interface ProcessInfo {
  readonly parent: number;
  /** Whether the process inherited the environment variables that npm sets for its scripts. */
  readonly isUnderNpm: boolean;
}

/** Looks up a process. Returns undefined if it does not exist or the host does not expose it. */
export type ReadProcess = (pid: number) => ProcessInfo | undefined;

/** Records the parent of each process from this one up to, but excluding, npm. */
export class ParentWatch {
  readonly #read: ReadProcess;
  readonly #parents = new Map<number, number>();

  constructor(pid: number, read: ReadProcess = readProcess) {
    this.#read = read;
    for (let at = pid; !this.#parents.has(at);) {
      const info = read(at);
      if (info?.isUnderNpm !== true) return;
      this.#parents.set(at, info.parent);
      at = info.parent;
    }
  }

  /**
   * Whether npm, or a process between npm and this process, has exited. The child of an exited process gets a new
   * parent pid.
   */
  get hasExited(): boolean {
    for (const [pid, parent] of this.#parents) {
      if (this.#read(pid)?.parent !== parent) return true;
    }
    return false;
  }
}

function readProcess(pid: number): ProcessInfo | undefined {
  try {
    const isUnderNpm = readFileSync(`/proc/${pid}/environ`, "latin1").includes(NPM_VARIABLE_PREFIX);
    // The command name in parentheses may itself contain spaces and parentheses.
    const [parent] = readFileSync(`/proc/${pid}/stat`, "latin1").match(/(?<=.*\) \S )\d+/) ?? [];
    return { parent: Number(parent), isUnderNpm };
  } catch {
    const isSelf = pid === process.pid;
    return isSelf ? { parent: process.ppid, isUnderNpm: NPM_VARIABLE in process.env } : undefined;
  }
}

const NPM_VARIABLE = "npm_lifecycle_event";
const NPM_VARIABLE_PREFIX = `${NPM_VARIABLE}=`;
