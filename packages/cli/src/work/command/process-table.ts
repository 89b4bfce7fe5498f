/** Lists the processes of this machine, from /proc on Linux and with `ps` on macOS. */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

const PS_TIMEOUT_MS = 2_000;
const PS_BYTES_MAX = 256 * 1_048_576;
/** The position of the start time among the fields that follow the command name in /proc/PID/stat. */
const START_TIME_FIELD = 19;

/** The options with which `ps` lists all processes, and appends the environment to each command line. */
export const PS_OPTIONS: string = process.platform === "darwin" ? "-axEww" : "axeww";

/** One process. */
export interface ProcessEntry {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** macOS does not report sessions, so this is the process group there. */
  readonly session: number;
  /** A text that contains the environment with which the process started, if this user may read that. */
  readonly environment: string;
}

/** Lists processes. It may omit those that are older than this process, or than all of the just started `recent`. */
export type ListProcesses = (recent: readonly number[]) => readonly ProcessEntry[];

/** Reads /proc. */
export const listFromProc: ListProcesses = (recent) => {
  // Without /proc, or with that of another PID namespace, a job is only its process group.
  if (!readProc("self/stat").startsWith(`${process.pid} `)) return [];
  const ownStart = Number(readStat("self")[START_TIME_FIELD]);
  const pids = listPids();
  // Linux assigns increasing ids until they wrap around, so a short job need not read every process of the machine.
  const newest = Number(readProc("loadavg").split(" ").at(-1));
  const isOrdered = recent.length > 0 && recent.every((pid) => pid <= newest);
  const lowest = isOrdered ? Math.min(...recent) : 0;
  return pids.flatMap((pid) => {
    if (pid < lowest) return [];
    const fields = readStat(pid).map(Number);
    const [, parent = 0, group = 0, session = 0] = fields;
    if ((fields[START_TIME_FIELD] ?? -1) < ownStart) return [];
    return { pid, parent, group, session, environment: readProc(`${pid}/environ`) };
  });
};

/** Runs `ps`. */
export const listFromPs: ListProcesses = () => {
  const columns = ["pid=", "ppid=", "pgid=", "command="].flatMap((column) => ["-o", column]);
  const { stdout, error } = spawnSync("/bin/ps", [PS_OPTIONS, ...columns], {
    encoding: "latin1",
    env: {},
    timeout: PS_TIMEOUT_MS,
    maxBuffer: PS_BYTES_MAX,
  });
  if (error !== undefined) return [];
  return [...stdout.matchAll(/^ *(\d+) +(\d+) +(\d+) (.*)$/gm)].map((match) => {
    const [pid = 0, parent = 0, group = 0] = match.slice(1, 4).map(Number);
    return { pid, parent, group, session: group, environment: match[4] ?? "" };
  });
};

function listPids(): number[] {
  try {
    return readdirSync("/proc").map(Number).filter(Number.isInteger);
  } catch {
    return [];
  }
}

/** The command name in parentheses may itself contain spaces and parentheses. */
function readStat(pid: number | "self"): string[] {
  const stat = readProc(`${pid}/stat`);
  return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
}

function readProc(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, "utf8");
  } catch {
    // The process has exited, or belongs to another user.
    return "";
  }
}
