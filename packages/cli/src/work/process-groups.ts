/**
 * Tracks the process groups of the running jobs, so that none outlives the worker and keeps running without a lease.
 *
 * A worker that gets SIGKILL cannot end them itself. It therefore writes the current list of groups to a watchdog, a
 * small shell process that kills the groups of the last list when its input closes.
 */
import { spawn } from "node:child_process";
import type { Writable } from "node:stream";

const WATCHDOG = `trap '' HUP INT TERM
while read -r line; do groups=$line; done
for group in $groups; do kill -s KILL -- "-$group"; done`;

/** The process groups of one worker, by the process id of their leader. */
export class ProcessGroups {
  readonly #groups = new Set<number>();
  readonly #watchdog: Writable;

  constructor() {
    const watchdog = spawn("/bin/sh", ["-c", WATCHDOG, "kqueuey-watchdog"], {
      detached: true,
      env: {},
      stdio: ["pipe", "ignore", "ignore"],
    });
    // A container image may have no shell. Its processes end together with the container.
    watchdog.on("error", () => undefined).unref();
    this.#watchdog = watchdog.stdin.on("error", () => undefined);
  }

  add(group: number): void {
    this.#groups.add(group);
    this.#updateWatchdog();
  }

  /** Asks every process of the group to exit. */
  terminate(group: number): void {
    if (this.#groups.has(group)) signalGroup(group, "SIGTERM");
  }

  /** Kills what is left of the group and forgets it, because the system may then reuse its id. */
  kill(group: number): void {
    if (!this.#groups.delete(group)) return;
    signalGroup(group, "SIGKILL");
    this.#updateWatchdog();
  }

  close(): void {
    for (const group of this.#groups) this.kill(group);
    this.#watchdog.end();
  }

  #updateWatchdog(): void {
    if (this.#watchdog.writable) this.#watchdog.write(`${[...this.#groups].join(" ")}\n`);
  }
}

function signalGroup(group: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-group, signal);
  } catch {
    // The group has no process left that this user may signal.
  }
}
