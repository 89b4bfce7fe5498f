/** Tests shell completion: candidates, output formats and the bash script. */
import { execFileSync } from "node:child_process";
import { describe, expect, it } from "vitest";
import { type CommandLine, setUp } from "../testing/command-line.ts";
import { SCRIPTS } from "./scripts.ts";

async function withQueues(): Promise<CommandLine> {
  const t = setUp();
  await t.client("late", "orders");
  return t;
}

async function values(...words: string[]): Promise<readonly string[]> {
  const { code, out } = await (await withQueues()).run("complete", "fish", "--", ...words);
  expect(code).toBe(0);
  return out
    .split("\n")
    .slice(0, -1)
    .map((line) => line.replace(/\t.*/, ""));
}

describe("completion", () => {
  it.each<readonly [typed: string, expected: readonly string[]]>([
    ["que", ["queue"]],
    ["--json queue sh", ["show"]],
    ["dlq redrive --f", ["--follow"]],
    ["queue create q --deduplication-scope ", ["queue", "messageGroup"]],
    ["completion ", ["bash", "zsh", "fish"]],
    // Queue names complete wherever a command takes an existing queue.
    ["receive ", ["late", "orders"]],
    ["receive ", ["late", "orders"]],
    ["receive --max 3 o", ["orders"]],
    ["-e h:1 queue show l", ["late"]],
    ["dlq redrive late --to ", ["late", "orders"]],
    ["dlq redrive late --to=o", ["--to=orders"]],
    // New names, message bodies and receipts have no completions.
    ["queue create ", []],
    ["send orders ", []],
    ["ack orders r1 ", []],
    // File names are left to the shell.
    ["send orders --file b", [":files"]],
  ])("`%s` completes to the expected candidates", async (typed, expected) => {
    expect(await values(...typed.split(" "))).toEqual(expected);
  });

  it("completion prints nothing when the cluster is unreachable", async () => {
    const t = setUp({
      connect: () => {
        throw new Error("no cluster");
      },
    });
    expect(await t.run("complete", "fish", "--", "receive", "")).toEqual({
      code: 0,
      out: "",
      err: "",
    });
  });

  it("candidates are printed in each shell's format", async () => {
    const t = await withQueues();
    const line = "A=1 kqueuey dlq redrive 'late' --to=o";
    expect((await t.run("complete", "bash", "--", line)).out).toBe("orders\n");
    expect((await t.run("complete", "bash", "--", "kqueuey receive ")).out).toBe("late\norders\n");
    expect((await t.run("complete", "zsh", "--", "rece")).out).toBe("receive:receive messages\n");
    for (const shell of ["bash", "zsh", "fish"] as const) {
      expect((await t.run("completion", shell)).out).toBe(SCRIPTS[shell]);
    }
  });

  it("the bash script passes the line up to the cursor and collects the candidates", () => {
    const program = `kqueuey() { [[ $4 == "kqueuey send o" ]] && printf 'one\\ntwo\\n'; }`;
    // biome-ignore lint/suspicious/noTemplateCurlyInString: this is bash syntax.
    const call = 'COMP_LINE="kqueuey send orders" COMP_POINT=14; _kqueuey; echo "${COMPREPLY[*]}"';
    const script = `${SCRIPTS.bash}\n${program}\n${call}`;
    expect(execFileSync("bash", ["-c", script], { encoding: "utf8" })).toBe("one two\n");
  });

  it("the bash script completes file names without compopt", () => {
    const program = "enable -n compopt 2>/dev/null; kqueuey() { echo :files; }";
    const script = `${SCRIPTS.bash}\n${program}\n_kqueuey kqueuey scripts. 2>&1; echo "$COMPREPLY"`;
    const cwd = new URL(".", import.meta.url);
    expect(execFileSync("bash", ["-c", script], { cwd, encoding: "utf8" })).toBe("scripts.ts\n");
  });
});
