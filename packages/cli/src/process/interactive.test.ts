/** Tests the detection of interactively typed commands. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { describe, expect, it } from "vitest";
import { isInteractive, type ShellJob } from "./interactive.ts";

describe("isInteractive", () => {
  it.each<readonly [how: string, job: ShellJob | undefined, typed: boolean]>([
    ["typed in a shell", { leader: 7, command: "node /usr/bin/kqueuey queue delete q" }, true],
    ["run with npx", { leader: 5, command: "npm exec kqueuey queue delete q" }, true],
    [
      "run with an npx that has just started",
      { leader: 5, command: "node /usr/bin/npx kqueuey" },
      true,
    ],
    ["run by a script", { leader: 5, command: "bash ./npx-clean.sh" }, false],
    ["run by a package script", { leader: 5, command: "npm run clean" }, false],
    ["on a host without process information", undefined, true],
  ])(
    "a command is interactive unless its process group shows that a script runs it: %s",
    (_, job, typed) => {
      expect(isInteractive(7, () => job)).toBe(typed);
    },
  );

  it("a real process that leads its process group is interactive", async () => {
    const child = spawn("cat", { detached: true, stdio: ["pipe", "ignore", "ignore"] });
    await once(child, "spawn");
    expect(isInteractive(child.pid)).toBe(true);
    child.stdin.end();
  });
});
