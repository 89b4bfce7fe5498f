/**
 * The visible part of the command tree, and its aliases. A hidden command and an alias both keep working, but the help,
 * the completions and the hints show neither.
 */
import type { Command } from "commander";

const SHORT_VERBS: ReadonlyMap<string, string> = new Map([
  ["list", "ls"],
  ["show", "info"],
  ["delete", "rm"],
  ["remove", "rm"],
]);

/** Adds the aliases `ls`, `info` and `rm` to all commands below `parent` that have the corresponding name. */
export function addShortVerbs(parent: Command): void {
  for (const command of parent.commands) {
    const alias = SHORT_VERBS.get(command.name());
    if (alias !== undefined) command.alias(alias);
    addShortVerbs(command);
  }
}

/** Returns the direct subcommands that the help lists, in the same order. */
export function visibleSubcommands(parent: Command): readonly Command[] {
  return parent.createHelp().visibleCommands(parent);
}

/** Returns the visible commands at all levels below `parent`, except Commander's own `help`. */
export function visibleDescendants(parent: Command): readonly Command[] {
  return visibleSubcommands(parent)
    .filter((command) => command.name() !== "help")
    .flatMap((command) => [command, ...visibleDescendants(command)]);
}
