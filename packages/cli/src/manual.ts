/** Generates the command and exit code tables of docs/reference/cli.md from the command definitions. */
import type { Command } from "commander";
import { visibleDescendants } from "./args/command-tree.ts";
import { pathOf } from "./args/reorder.ts";
import type { CliContext } from "./environment.ts";
import { EXIT_CODES } from "./errors/exit-code.ts";
import { buildFullProgram } from "./program.ts";

/** Returns the page with its generated tables updated. The text around them is unchanged. */
export async function regenerateManual(page: string): Promise<string> {
  const program = await buildFullProgram(STUB_CONTEXT);
  const parts = { commands: commandTable(program), "exit codes": exitCodeTable() };
  return Object.entries(parts).reduce((text, [name, part]) => replacePart(text, name, part), page);
}

/** Returns the words that invoke each visible command, such as `["queue", "create"]`. */
export async function commandPaths(): Promise<readonly (readonly string[])[]> {
  return commandsOf(await buildFullProgram(STUB_CONTEXT)).map(pathOf);
}

/** A stub environment. The commands are only inspected, never run. */
export const STUB_CONTEXT: CliContext = {
  env: {},
  out: () => undefined,
  err: () => undefined,
  outIsTerminal: false,
  lines: undefined,
  readFile: () => new Uint8Array(),
  connect: () => {
    throw new Error("generating the manual must not connect to a cluster");
  },
  signal: new AbortController().signal,
  becomeService: () => undefined,
  nowMs: () => 0,
  mainPath: "",
};

/** Returns one row for each section of the help, with its commands and their subcommands. */
function commandTable(program: Command): string {
  const commands = visibleDescendants(program).filter(({ parent }) => parent === program);
  const rows = [...new Set(commands.map((command) => command.helpGroup()))].map((section) => {
    const names = commands.filter((command) => command.helpGroup() === section).map(formatCommand);
    return `| ${section.replace(/:$/, "")} | ${names.join(", ")} |`;
  });
  return ["| Subject | Commands |", "|---|---|", ...rows].join("\n");
}

function formatCommand(command: Command): string {
  const name = `**\`${command.name()}\`**`;
  const subcommands = commandsOf(command).map((each) => `\`${each.name()}\``);
  return subcommands.length === 0 ? name : `${name} (${subcommands.join(", ")})`;
}

/** Returns the visible leaf commands. */
function commandsOf(command: Command): readonly Command[] {
  return visibleDescendants(command).filter(({ commands }) => commands.length === 0);
}

function exitCodeTable(): string {
  const rows = EXIT_CODES.map(([code, means]) => `| ${code} | ${means} |`);
  return ["| Exit code | Meaning |", "|---|---|", ...rows].join("\n");
}

function replacePart(page: string, name: string, part: string): string {
  const begin = `<!-- ${name}: written by npm run docs -->\n`;
  const end = `<!-- end of ${name} -->`;
  const from = page.indexOf(begin);
  const to = page.indexOf(end);
  if (from === -1 || to < from) throw new Error(`the manual has no generated section "${name}"`);
  return `${page.slice(0, from + begin.length)}${part}\n${page.slice(to)}`;
}
