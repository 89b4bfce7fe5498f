/** Rewrites Commander's parse errors into usage messages, with suggestions for mistyped commands. */
import type { Command, CommanderError } from "commander";
import { usageLineOf } from "./help-layout.ts";
import { suggestCommand, suggestFlag } from "./suggestions.ts";

/** Returns the usage message, without the program name and the final newline. `command` is the invoked command. */
export function usageMessageOf(error: CommanderError, program: Command, command: Command): string {
  const text = error.message.replace(/^error: /, "");
  const [, word] = /^unknown command '(.*?)'/s.exec(text) ?? [];
  if (word !== undefined)
    return `unknown command '${word}'${suggestCommand(word, program, command)}`;
  const [, flag, similar = ""] = /^unknown option '(.*)'\n\((.*)\)$/s.exec(text) ?? [];
  if (flag !== undefined)
    return `unknown option '${flag}'${suggestFlag(flag, similar.match(/--[\w-]+/g) ?? [])}`;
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
  return `\n  Usage: ${usageLineOf(command)}`;
}
