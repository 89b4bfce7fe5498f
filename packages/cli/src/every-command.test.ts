/** Tests the conventions that every command must follow, and the lazily loaded server commands. */
import { describe, expect, it } from "vitest";
import { pathOf } from "./args/reorder.ts";
import { buildFullProgram } from "./program.ts";
import { cliContext, runCommand } from "./testing/command-line.ts";

const program = await buildFullProgram(cliContext());
const commands = [program, ...program.commands.flatMap((each) => [each, ...each.commands])];

describe("every command", () => {
  it.each(commands.map((each) => [pathOf(each).join(" ")]))(
    "the help of `kqueuey %s` has examples",
    async (path) => {
      const { code, out } = await runCommand([...path.split(" ").filter(Boolean), "--help"]);
      expect(code).toBe(0);
      expect(out).toContain(`Examples:\n  $ kqueuey ${path}`);
    },
  );

  it("every command accepts --json, except the two for shell completion", () => {
    const without = commands.filter(
      (each) => each.commands.length === 0 && !each.options.some(({ long }) => long === "--json"),
    );
    expect(without.map((each) => each.name())).toEqual(["completion", "complete"]);
  });

  it("a flag takes a value in all commands or in none, so that it can precede the command", () => {
    const kinds = new Map<string, boolean>();
    for (const { options } of commands) {
      for (const { short, long, required, optional } of options) {
        for (const flag of [short, long]) {
          if (flag === undefined) continue;
          expect([flag, kinds.get(flag) ?? (required || optional)]).toEqual([
            flag,
            required || optional,
          ]);
          kinds.set(flag, required || optional);
        }
      }
    }
    expect(kinds.size).toBeGreaterThan(50);
  });
});

describe("lazily loaded server commands", () => {
  it("shell completion offers the options of a lazily loaded server command", async () => {
    const { out } = await runCommand(["complete", "bash", "--", "kqueuey restore f --conf"]);
    expect(out).toBe("--config\n");
  });

  it("the options of a lazily loaded server command are accepted before the command name", async () => {
    const { code, out, err } = await runCommand(["--node-id", "7", "--print-config", "serve"]);
    expect({ code, err }).toEqual({ code: 0, err: "" });
    expect(out).toContain("nodeId: 7");
  });
});
