/**
 * Tracks the process groups of the running jobs, so that none outlives the worker and keeps running without a lease.
 *
 * A worker that gets SIGKILL cannot end them itself. It therefore writes the current list of groups to a watchdog, a
 * small shell process that kills the groups of the last list when its input closes.
 *
 * A job is already running when the worker learns its process id. The worker therefore announces each start with a text
 * from the job's environment, by which the watchdog finds a job that is not in the list yet. That search needs /proc.
 */
import { spawn } from "node:child_process";
import type { Writable } from "node:stream";

const WATCHDOG = `trap '' HUP INT TERM
while IFS=: read -r listed announced; do groups=$listed marker=$announced; done
for group in $groups; do kill -s KILL -- "-$group"; done
[ -n "$marker" ] || exit 0
# The environment of a process cannot be read while it loads a program, so the search is repeated.
for pause in 0 1; do
  sleep $pause
  for pid in $(grep -lsF -e "$marker" /proc/[0-9]*/environ | cut -d / -f 3); do
    kill -s KILL -- "-$pid" "$pid"
  done
done`;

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

  /** Precedes the start of a job. Only that job's environment may contain `marker`, which is one line of text. */
  announce(marker: string): void {
    this.#updateWatchdog(marker);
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

  #updateWatchdog(marker = ""): void {
    if (this.#watchdog.writable) this.#watchdog.write(`${[...this.#groups].join(" ")}:${marker}\n`);
  }
}

function signalGroup(group: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-group, signal);
  } catch {
    // The group has no process left that this user may signal.
  }
}
