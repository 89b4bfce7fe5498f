/** Tests the conventions that every command must follow, and the lazily loaded server commands. */
import { describe, expect, it } from "vitest";
import { visibleDescendants, visibleSubcommands } from "./args/command-tree.ts";
import { pathOf } from "./args/reorder.ts";
import { buildFullProgram } from "./program.ts";
import { cliContext, runCommand } from "./testing/command-line.ts";

const program = await buildFullProgram(cliContext());
const commands = [program, ...program.commands.flatMap((each) => [each, ...each.commands])];

describe("every command", () => {
  it.each([program, ...visibleDescendants(program)].map((each) => [pathOf(each).join(" ")]))(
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

describe("the command tree", () => {
  it("the help puts every command into a section, and starts with the everyday commands", async () => {
    const { out } = await runCommand(["--help"]);
    expect(out.match(/^\S.*:$/gm)?.slice(0, 2)).toEqual(["Options:", "Everyday commands:"]);
    expect(out).not.toMatch(/^Commands:/m);
  });

  it.each([
    ["ls", "list"],
    ["info", "show"],
    ["rm", "delete"],
    ["rm", "remove"],
  ])("%s works wherever %s does", async (alias, verb) => {
    const paths = commands.filter((each) => each.name() === verb).map(pathOf);
    expect(paths.length).toBeGreaterThan(1);
    for (const path of paths) {
      const { out } = await runCommand([...path.slice(0, -1), alias, "--help"]);
      expect(out).toContain(`Usage: kqueuey ${path.join(" ")} `);
    }
  });

  it("no help page or completion shows an alias or a hidden command", async () => {
    const visible = [program, ...visibleDescendants(program)];
    const hidden = commands.filter((each) => !visible.includes(each));
    const names = [
      ...hidden.map((each) => `kqueuey ${pathOf(each).join(" ")}`),
      ...commands.flatMap((each) => each.aliases().map((alias) => `${each.name()}\\|${alias}`)),
    ];
    for (const command of visible) {
      const path = pathOf(command);
      const help = await runCommand([...path, "--help"]);
      expect(help.out).not.toMatch(new RegExp(`(${names.join("|")})\\b`));
      if (command.commands.length === 0) continue;
      const { out } = await runCommand(["complete", "fish", "--", ...path, ""]);
      expect(out.match(/^\S+/gm)).toEqual(visibleSubcommands(command).map((each) => each.name()));
    }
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

  it("the configuration that is printed as JSON has no join token", async () => {
    const join = ["--join", "http://127.0.0.1:7101", "--token", "kqj_secret"];
    const { out } = await runCommand(["serve", ...join, "--print-config", "--json"]);
    expect(out).toContain("127.0.0.1:7101");
    expect(out).not.toContain("kqj_secret");
  });
});
