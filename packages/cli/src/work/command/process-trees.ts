/**
 * Finds and ends all processes of a job. A process group is not enough, because GNU `timeout`, shells with job control
 * and browser drivers move their children to other groups or sessions.
 *
 * A job's tree consists of its first process, every process that has the job's tag in its environment, and every
 * process whose parent or session leader is in the tree. Jobs that end together share one listing of the processes.
 */
import { randomUUID } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import {
  type ListProcesses,
  listFromProc,
  listFromPs,
  type ProcessEntry,
} from "./process-table.ts";
import { startWatchdog } from "./watchdog.ts";

/** The environment variable that identifies the processes of a job. */
export const TAG_VARIABLE = "KQUEUEY_PROCESS_TAG";
const TAG = new RegExp(`${TAG_VARIABLE}=([\\w-]+)`);
/** A system cannot use up all its process ids within this time. */
const RECENT_MS = 1_000;
/** A process can fork between the listing and its SIGKILL, so the search is repeated up to this many times. */
const KILL_ROUNDS_MAX = 10;

/** The processes of one job. */
export interface ProcessTree {
  /** Asks every process to exit. */
  terminate(): Promise<void>;
  /** Kills every process and forgets the tree, because the system may then reuse its ids. */
  kill(): Promise<void>;
}

interface Tree {
  readonly leader: number;
  readonly tag: string;
  readonly startedMs: number;
  /** The processes found so far. They remain members when SIGTERM ends their parent. */
  readonly pids: Set<number>;
}

type EndSignal = "SIGTERM" | "SIGKILL";

/** The process trees of one worker. */
export class ProcessTrees {
  readonly #list: ListProcesses;
  readonly #tagPrefix = randomUUID();
  readonly #watchdog = startWatchdog(TAG_VARIABLE, this.#tagPrefix);
  readonly #trees = new Set<Tree>();
  readonly #pending = { SIGTERM: new Set<Tree>(), SIGKILL: new Set<Tree>() };
  #tags = 0;

  constructor(list: ListProcesses = process.platform === "linux" ? listFromProc : listFromPs) {
    this.#list = list;
  }

  /** Returns the value of `TAG_VARIABLE` for a new job. */
  nextTag(): string {
    this.#tags += 1;
    return `${this.#tagPrefix}-${this.#tags}`;
  }

  /** Tracks a process that has just started as the leader of a new session. */
  add(leader: number, tag: string): ProcessTree {
    const tree = { leader, tag, startedMs: performance.now(), pids: new Set([leader]) };
    this.#trees.add(tree);
    this.#updateWatchdog();
    return {
      terminate: () => this.#request(tree, "SIGTERM"),
      kill: () => this.#request(tree, "SIGKILL"),
    };
  }

  /** Kills all trees at once. */
  close(): void {
    if (this.#trees.size > 0) this.#kill([...this.#trees]);
    if (this.#watchdog.pid !== undefined) this.#watchdog.kill("SIGKILL");
  }

  async #request(tree: Tree, signal: EndSignal): Promise<void> {
    const pending = this.#pending[signal].add(tree);
    await nextTurn();
    const trees = [...pending].filter((each) => this.#trees.has(each));
    pending.clear();
    if (trees.length === 0) return;
    if (signal === "SIGKILL") this.#kill(trees);
    else this.#signal(trees, signal);
  }

  #kill(trees: readonly Tree[]): void {
    const killed = new Set<number>();
    for (let round = 0; round < KILL_ROUNDS_MAX; round++) {
      const before = killed.size;
      for (const { pid } of this.#signal(trees, "SIGKILL")) killed.add(pid);
      if (killed.size === before) break;
    }
    for (const tree of trees) this.#trees.delete(tree);
    this.#updateWatchdog();
  }

  /** Signals each process once. The listing comes first, because the children of a dead process get a new parent. */
  #signal(trees: readonly Tree[], signal: EndSignal): readonly ProcessEntry[] {
    const leaders = trees.map(({ leader }) => leader);
    const areRecent = trees.every(({ startedMs }) => performance.now() - startedMs < RECENT_MS);
    const members = findMembers(trees, this.#list(areRecent ? leaders : []));
    for (const leader of leaders) sendSignal(-leader, signal);
    for (const { pid, group } of members) if (!leaders.includes(group)) sendSignal(pid, signal);
    return members;
  }

  #updateWatchdog(): void {
    const { stdin } = this.#watchdog;
    if (stdin.writable) stdin.write(`${[...this.#trees].map(({ leader }) => leader).join(" ")}\n`);
  }
}

/** Returns the processes that belong to any of the trees, and adds each to its tree. */
function findMembers(trees: readonly Tree[], table: readonly ProcessEntry[]): ProcessEntry[] {
  const byTag = new Map(trees.map((tree) => [tree.tag, tree]));
  const byPid = new Map(trees.flatMap((tree) => [...tree.pids].map((pid) => [pid, tree] as const)));
  // A child can be listed before its parent, so this repeats until it finds no more.
  for (let known = 0; known < byPid.size;) {
    known = byPid.size;
    for (const { pid, parent, session, environment } of table) {
      const tree =
        byPid.get(parent) ?? byPid.get(session) ?? byTag.get(TAG.exec(environment)?.[1] ?? "");
      if (tree === undefined) continue;
      tree.pids.add(pid);
      byPid.set(pid, tree);
    }
  }
  return table.filter(({ pid }) => byPid.has(pid));
}

function sendSignal(target: number, signal: EndSignal): void {
  try {
    process.kill(target, signal);
  } catch {
    // The target has exited, or this user may not signal it.
  }
}
