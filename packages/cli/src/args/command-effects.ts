/**
 * Classifies commands and flags by the harm that they can do, so that a hint is never more destructive than what the
 * user typed. A command whose verb is not listed counts as destructive, which makes hints cautious about new commands.
 */
import type { Command } from "commander";

/** What a command can do, in ascending order of harm. */
export const EFFECT = { reads: 0, changes: 1, destroys: 2 } as const;

/** One of the values of `EFFECT`. */
export type Effect = (typeof EFFECT)[keyof typeof EFFECT];

const READING_VERBS = wordsOf(`
  backups children completion doctor explain export find help history list lost nodes peek plan result schema show
  status top verify version workers`);
const CHANGING_VERBS = wordsOf(`
  add apply backup certs create dev drain extend init invite pause publish put receive redrive relay release
  reschedule reseal resume run send serve set subscribe transfer use work`);
/** The flags that delete something or skip a confirmation. */
const DESTRUCTIVE_FLAG =
  /^--(ack|cancel|descendants|empty|force|fresh|keep|kill-node|prune|revoke|yes|(delete|discard|remove)(-.+)?)$/;

/** Returns the effect of a command without flags. A group of commands only prints its help. */
export function effectOf(command: Command): Effect {
  // `outbox` is a group, but it has no subcommands until it is loaded.
  const isGroup = command.commands.length > 0 || command.name() === "outbox";
  if (isGroup || READING_VERBS.has(command.name())) return EFFECT.reads;
  return CHANGING_VERBS.has(command.name()) ? EFFECT.changes : EFFECT.destroys;
}

/** Whether a long flag, such as `--fresh`, makes its command destructive. */
export function isDestructiveFlag(flag: string): boolean {
  return DESTRUCTIVE_FLAG.test(flag);
}

/** Whether a parsed command is destructive, either by itself or because of a flag that the user gave. */
export function isDestructiveCall(command: Command): boolean {
  // A worker acknowledges the jobs of whichever queue it is given.
  if (command.name() === "work") return true;
  const given = command.options.filter(
    (option) => command.getOptionValueSource(option.attributeName()) === "cli",
  );
  return (
    effectOf(command) === EFFECT.destroys || given.some(({ long }) => isDestructiveFlag(long ?? ""))
  );
}

function wordsOf(text: string): ReadonlySet<string> {
  return new Set(text.trim().split(/\s+/));
}
