/** Tests the detection of interactively typed commands. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { describe, expect, it } from "vitest";
import { isTyped, type ShellJob } from "./typed.ts";

describe("a command", () => {
  it.each<readonly [how: string, job: ShellJob | undefined, typed: boolean]>([
    ["in a shell", { leader: 7, command: "node /usr/bin/kqueuey queue delete q" }, true],
    ["with npx", { leader: 5, command: "npm exec kqueuey queue delete q" }, true],
    ["with npx that just started", { leader: 5, command: "node /usr/bin/npx kqueuey" }, true],
    ["by a script", { leader: 5, command: "bash ./npx-clean.sh" }, false],
    ["by a script of a package", { leader: 5, command: "npm run clean" }, false],
    ["on a host that doesn't tell", undefined, false],
  ])("%s is typed or not", (_, job, typed) => {
    expect(isTyped(7, () => job)).toBe(typed);
  });

  it("that leads its process group is typed, as this host tells it", async () => {
    const child = spawn("cat", { detached: true, stdio: ["pipe", "ignore", "ignore"] });
    await once(child, "spawn");
    expect(isTyped(child.pid)).toBe(true);
    child.stdin.end();
  });
});
