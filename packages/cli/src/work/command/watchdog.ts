/**
 * Ends the jobs of a worker that gets SIGKILL, so that none keeps running without a lease. The watchdog is a shell
 * process. The worker writes the current list of sessions to it, and it acts on the last list when its input closes.
 *
 * It also searches the environments for the worker's tag. That finds the processes that have left their session, and a
 * job whose process id the worker has not reported yet.
 */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import type { Writable } from "node:stream";
import { PS_OPTIONS } from "./process-table.ts";

const SCRIPT = String.raw`trap '' HUP INT QUIT TERM
while read -r listed; do sessions=$listed; done
for session in $sessions; do kill -s KILL -- "-$session"; done
members() {
  if [ ! -e /proc/self/stat ]; then
    ps ${PS_OPTIONS} -o pid= -o command= | while read -r pid rest; do
      case $rest in *"$1"*) echo "$pid";; esac
    done
  elif [ "$self" = $$ ]; then
    {
      grep -lsF -e "$1" /proc/[0-9]*/environ
      grep -lsE "\) . [0-9]+ [0-9]+ ($(echo none $sessions | tr ' ' '|')) [^)]*$" /proc/[0-9]*/stat
    } | cut -d / -f 3
  fi
}
read -r self rest </proc/self/stat
# The environment of a process cannot be read while it loads a program, so the search is repeated.
for pause in 0 1; do
  sleep $pause
  for pid in $(members "$1=$2"); do kill -s KILL -- "-$pid" "$pid"; done
done`;

/** Starts a watchdog for the processes in whose environment the value of `variable` begins with `prefix`. */
export function startWatchdog(
  variable: string,
  prefix: string,
): ChildProcessByStdio<Writable, null, null> {
  const watchdog = spawn("/bin/sh", ["-c", SCRIPT, "kqueuey-watchdog", variable, prefix], {
    detached: true,
    env: {},
    stdio: ["pipe", "ignore", "ignore"],
  });
  // A container image may have no shell. Its processes end together with the container.
  watchdog.on("error", () => undefined).unref();
  watchdog.stdin.on("error", () => undefined);
  return watchdog;
}
