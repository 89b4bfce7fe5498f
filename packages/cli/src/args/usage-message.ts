/** Rewrites Commander's parse errors into usage messages, with suggestions for mistyped commands. */
import type { Command, CommanderError } from "commander";
import { pathOf } from "./reorder.ts";

/** Groups of equivalent verbs, so that a verb from another tool suggests the matching command here. */
const SYNONYMS: readonly (readonly string[])[] = [
  ["list", "ls"],
  ["create", "add", "new", "make"],
  ["delete", "remove", "rm", "del", "drop"],
  ["show", "describe", "info", "get"],
  ["set", "update", "edit", "change"],
  ["purge", "clear", "empty", "discard"],
  ["redrive", "move", "replay"],
  ["send", "push", "enqueue", "produce"],
  ["receive", "consume", "pull", "pop", "read"],
  ["status", "nodes", "health"],
  ["dev", "start", "up", "run"],
  ["serve", "server"],
];

/** Returns the usage message, without the program name and the final newline. `command` is the invoked command. */
export function usageMessageOf(error: CommanderError, program: Command, command: Command): string {
  const text = error.message.replace(/^error: /, "");
  const [, word] = /^unknown command '(.*?)'/s.exec(text) ?? [];
  if (word !== undefined) {
    const suggestions = suggestCommands(word, program, command);
    return suggestions.length === 0
      ? text
      : `unknown command '${word}'\n  Did you mean ${listOf(suggestions)}?`;
  }
  if (error.code === "commander.excessArguments") {
    const { length } = command.registeredArguments;
    const hint = length === 0 ? "" : ": quote text that contains spaces";
    return `unexpected argument '${command.args[length]}'${hint}${usageOf(command)}`;
  }
  if (error.code === "commander.missingArgument") return `${text}${usageOf(command)}`;
  const [, subject = "", value, why = ""] =
    /^(?:option|command-argument value) '(.*?)' (?:argument|is invalid for argument) '(.*?)'(?: is invalid)?\. (.*)$/s.exec(
      text,
    ) ?? [];
  if (value === undefined) return text;
  const reason = `${why.charAt(0).toLowerCase()}${why.slice(1)}`;
  return text.startsWith("option")
    ? `${longOf(subject)} ${value}: ${reason}`
    : `${value} '${subject}': ${reason}`;
}

/** Returns the long flag: `--wait` for `-w, --wait <time>`. */
function longOf(flags: string): string {
  return /--[\w-]+/.exec(flags)?.[0] ?? flags;
}

function usageOf(command: Command): string {
  return `\n  Usage: ${["kqueuey", ...pathOf(command), command.usage()].join(" ")}`;
}

function listOf(commands: readonly Command[]): string {
  return commands.map((each) => `kqueuey ${pathOf(each).join(" ")}`).join(" or ");
}

/** Finds commands named `word` or a synonym: among the subcommands of `command` first, otherwise anywhere. */
function suggestCommands(word: string, program: Command, command: Command): readonly Command[] {
  const names = SYNONYMS.find((group) => group.includes(word)) ?? [word];
  const named = (below: readonly Command[]): readonly Command[] =>
    below.filter((each) => names.includes(each.name()));
  const here = named(command.commands);
  if (here.length > 0) return here;
  return named(program.commands.flatMap((each) => [each, ...each.commands]));
}
