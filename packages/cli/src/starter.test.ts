/** Tests the detection of an exited npm parent process. */
import { expect, test } from "vitest";
import { type ProcessFacts, Starter } from "./starter.ts";

/** A process tree: the user's shell (1) runs npm (2), which runs a shell (3), which runs the program (4). */
function family(): Map<number, ProcessFacts> {
  return new Map([
    [4, { parent: 3, isUnderNpm: true }],
    [3, { parent: 2, isUnderNpm: true }],
    [2, { parent: 1, isUnderNpm: false }],
  ]);
}

test.each<[string, number, boolean]>([
  ["npm", 2, true],
  ["the shell that npm runs it in", 3, true],
  ["the shell that npm was started in", 1, false],
])("when %s is gone, so is the starter: %s %s", (_who, gone, isGone) => {
  const processes = family();
  const starter = new Starter(4, (pid) => processes.get(pid));
  expect(starter.isGone).toBe(false);
  processes.delete(gone);
  for (const [pid, facts] of processes) {
    if (facts.parent === gone) processes.set(pid, { ...facts, parent: 0 });
  }
  expect(starter.isGone).toBe(isGone);
});

test("what a shell started has no starter that it would end with", () => {
  const processes = new Map([[4, { parent: 3, isUnderNpm: false }]]);
  const starter = new Starter(4, (pid) => processes.get(pid));
  processes.set(4, { parent: 0, isUnderNpm: false });
  expect(starter.isGone).toBe(false);
});
