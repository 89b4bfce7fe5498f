/**
 * Lets options appear anywhere on the command line by moving them after the command: `kqueuey --json queue list` and
 * `kqueuey queue --json list` both become `kqueuey queue list --json`. The command definitions determine which options
 * take a value.
 */
import type { Command, Option } from "commander";

/** A reordered command line. */
export interface ReorderedArguments {
  /** The words that name the command, such as `["queue", "list"]`. Empty if there is none. */
  readonly path: readonly string[];
  /** All arguments, with the command's words first. */
  readonly words: readonly string[];
  /**
   * An unknown option that precedes the command. If the user gave it a value, the value ended the search for the
   * command.
   */
  readonly unknown: string | undefined;
}

const VERSION = /^(-v|-V|--version)$/;
const HELP = /^(-h|--help)$/;

/** Moves the options that precede the command to a position after the command. */
export function reorderArguments(program: Command, args: readonly string[]): ReorderedArguments {
  const known = optionsByFlag(program);
  const path: string[] = [];
  const options: string[] = [];
  const helpFlags: string[] = [];
  let unknown: string | undefined;
  let command = program;
  let at = 0;
  for (; at < args.length && command.commands.length > 0; at += 1) {
    const word = args[at] ?? "";
    const next = command.commands.find(
      (each) => each.name() === word || each.aliases().includes(word),
    );
    if (next !== undefined) {
      path.push(next.name());
      command = next;
      continue;
    }
    if (!/^-./.test(word) || word === "--") break;
    if (path.length === 0 && VERSION.test(word)) return { path, words: ["--version"], unknown };
    const flag = flagOf(word);
    if (HELP.test(word)) helpFlags.push(word);
    else if (known.has(flag)) options.push(word);
    else unknown ??= word;
    if (known.get(flag)?.required !== true || word !== flag || at + 1 === args.length) continue;
    at += 1;
    options.push(args[at] ?? "");
  }
  const rest = args.slice(at);
  // Commander's `help` reads one word, so it would take `--all` for a command and ignore a subcommand.
  if (rest[0] === "help" && rest.length > 1 && command.commands.length > 0) {
    const asked = reorderArguments(program, [...path, ...rest.slice(1)]).path;
    if (asked.length > path.length || rest.includes("--all"))
      return { path: asked, words: [...asked, "--help"], unknown };
  }
  if (unknown !== undefined) return { path, words: [...path, unknown], unknown };
  // If the command is incomplete, drop the options, so that the error is about the command.
  const isComplete = command.commands.length === 0;
  return { path, words: [...path, ...helpFlags, ...(isComplete ? options : []), ...rest], unknown };
}

/** Returns the flag without its value: `--wait` for `--wait=5s`, `-w` for `-w5s`. */
function flagOf(word: string): string {
  return word.startsWith("--") ? word.replace(/=.*/s, "") : word.slice(0, 2);
}

/**
 * Returns the options of a command and all its subcommands, by flag. One map is enough, because a given flag takes a
 * value either in all commands or in none.
 */
export function optionsByFlag(command: Command): ReadonlyMap<string, Option> {
  const byFlag = new Map<string, Option>();
  const collect = ({ commands, options }: Command): void => {
    for (const each of commands) collect(each);
    for (const option of options) {
      if (option.short !== undefined) byFlag.set(option.short, option);
      if (option.long !== undefined) byFlag.set(option.long, option);
    }
  };
  collect(command);
  return byFlag;
}

/** Returns the words that invoke a command, without `kqueuey`. */
export function pathOf(command: Command): readonly string[] {
  return command.parent === null ? [] : [...pathOf(command.parent), command.name()];
}
