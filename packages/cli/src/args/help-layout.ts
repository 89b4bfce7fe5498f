/** Lays out the help. The top-level commands are grouped by task, and only the everyday ones are described at first. */
import { type Command, Help, type HelpConfiguration } from "commander";
import { pathOf } from "./reorder.ts";

const EVERYDAY = "Everyday commands:";
/** The sections of `kqueuey help --all`, each with its commands in order. */
const SECTIONS: Readonly<Record<string, readonly string[]>> = {
  [EVERYDAY]: ["dev", "queue", "send", "work", "dlq", "find", "top", "doctor"],
  "Finished and running jobs:": ["history", "workers"],
  "Tenants:": ["group"],
  "Topics and schedules:": ["topic", "publish", "schedule"],
  "Single messages:": ["message", "receive", "ack", "extend", "release"],
  "Queue definitions and data transfer:": ["apply", "export", "move", "outbox"],
  "Running a cluster:": ["init", "serve", "cluster", "key", "certs", "bench"],
  "Backup and recovery:": ["backup", "backups", "verify", "restore", "recover"],
  "Shell setup and help:": ["context", "completion", "version", "help"],
};
const ORDER = Object.values(SECTIONS).flat();

const standard = new Help();

/** The configuration for the program, which its commands inherit. Unlike Commander's default, it shows no aliases. */
export const HELP_LAYOUT: HelpConfiguration = {
  commandUsage: usageLineOf,
  subcommandTerm: (command) =>
    SECTIONS[command.helpGroup()] === undefined
      ? standard.subcommandTerm(command).replace(/^\S+/, command.name())
      : command.name(),
  visibleCommands: (parent) => {
    const commands = standard.visibleCommands(parent);
    if (parent.parent !== null) return commands;
    return commands.toSorted((a, b) => ORDER.indexOf(a.name()) - ORDER.indexOf(b.name()));
  },
  // Commander would otherwise order the sections by the registration of their first commands.
  groupItems: (_all, visible, headingOf) => standard.groupItems(visible, visible, headingOf),
};

/** Puts each top-level command into its section. Call it after all commands are registered. */
export function assignHelpSections(program: Command): void {
  for (const command of standard.visibleCommands(program)) {
    const section = Object.entries(SECTIONS).find(([, names]) => names.includes(command.name()));
    if (section !== undefined) command.helpGroup(section[0]);
  }
}

/** Shortens the program's help to the everyday commands and one line for each other section. */
export function shortenHelp(program: Command): void {
  const others = Object.entries(SECTIONS).filter(([title]) => title !== EVERYDAY);
  const width = Math.max(...others.map(([title]) => title.length));
  const lines = others.map(([title, names]) => `  ${title.padEnd(width)} ${names.join(", ")}\n`);
  program.configureHelp({
    ...HELP_LAYOUT,
    formatHelp: (command, helper) => {
      // Completion and suggestions use helpers of their own, which keep all commands.
      const everyday = helper
        .visibleCommands(command)
        .filter((each) => each.helpGroup() === EVERYDAY);
      helper.visibleCommands = () => everyday;
      const text = Help.prototype.formatHelp.call(helper, command, helper);
      return `${text}\nMore commands (kqueuey help --all describes them and the exit codes):\n${lines.join("")}`;
    },
  });
}

/** Returns the synopsis of a command, such as `kqueuey queue show [options] <queue>`. */
export function usageLineOf(command: Command): string {
  return ["kqueuey", ...pathOf(command), command.usage()].join(" ");
}
