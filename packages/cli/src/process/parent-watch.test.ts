/** Tests the detection of an exited npm parent process. */
import { expect, test } from "vitest";
import { ParentWatch, type ProcessInfo } from "./parent-watch.ts";

/** A process tree: the user's shell (1) runs npm (2), which runs a shell (3), which runs the program (4). */
function processTree(): Map<number, ProcessInfo> {
  return new Map([
    [4, { parent: 3, isUnderNpm: true }],
    [3, { parent: 2, isUnderNpm: true }],
    [2, { parent: 1, isUnderNpm: false }],
  ]);
}

test.each<[string, number, boolean]>([
  ["npm", 2, true],
  ["the shell that npm runs it in", 3, true],
  ["the user's shell", 1, false],
])("when %s (pid %s) exits, the watch reports an exit: %s", (_who, exitedPid, expected) => {
  const processes = processTree();
  const watch = new ParentWatch(4, (pid) => processes.get(pid));
  expect(watch.hasExited).toBe(false);
  processes.delete(exitedPid);
  for (const [pid, info] of processes) {
    if (info.parent === exitedPid) processes.set(pid, { ...info, parent: 0 });
  }
  expect(watch.hasExited).toBe(expected);
});

test("a program started directly from a shell ignores the exit of that shell", () => {
  const processes = new Map([[4, { parent: 3, isUnderNpm: false }]]);
  const watch = new ParentWatch(4, (pid) => processes.get(pid));
  processes.set(4, { parent: 0, isUnderNpm: false });
  expect(watch.hasExited).toBe(false);
});
