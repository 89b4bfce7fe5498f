/**
 * Suggests corrections for unknown commands and flags. A suggestion is never more destructive than what was typed:
 *
 * - A destructive command is suggested only within the typed group, because another group acts on other data. For
 *   example, `dlq delete` must not lead to `queue delete`.
 * - A known verb is not treated as a misspelling of another verb.
 * - The more harm a command or flag can do, the closer its spelling must be.
 */
import { editDistance } from "@kqueuey/contract";
import type { Command } from "commander";
import { EFFECT, type Effect, effectOf, isDestructiveFlag } from "./command-effects.ts";
import { visibleDescendants, visibleSubcommands } from "./command-tree.ts";
import { pathOf } from "./reorder.ts";

const CREATE = ["create", "add", "new", "make"];
const DELETE = ["delete", "remove", "rm", "del", "drop"];
const PURGE = ["purge", "clear", "empty", "discard"];

/** For each verb, the words of other tools that ask for the same effect. */
const SYNONYMS: Readonly<Record<string, readonly string[]>> = {
  list: ["ls"],
  show: ["describe", "info", "get"],
  peek: ["read", "browse"],
  find: ["search", "grep"],
  status: ["health"],
  create: CREATE,
  add: CREATE,
  set: ["update", "edit", "change"],
  redrive: ["move", "replay", "retry"],
  send: ["push", "enqueue", "produce"],
  receive: ["consume", "pull", "pop"],
  dev: ["start", "up", "run"],
  delete: DELETE,
  remove: DELETE,
  revoke: DELETE,
  cancel: DELETE,
  purge: PURGE,
  discard: PURGE,
};

/** These groups act on the same queues and messages as the top-level commands, so `queue send` may lead to `send`. */
const QUEUE_GROUPS = ["queue", "message"];
/** A shorter name is one edit away from too many other words, as `ack` is from `ask`. */
const UNMISTAKABLE_LENGTH_MIN = 5;

/** Returns the hint for the unknown subcommand `word` of `parent`, starting with a line break, or an empty string. */
export function suggestCommand(word: string, program: Command, parent: Command): string {
  const meant = visibleDescendants(program).filter(
    (command) => command.name() === word || SYNONYMS[command.name()]?.includes(word) === true,
  );
  if (meant.length === 0) return spellingHint(similarCommands(word, parent));
  const here = meant.filter((command) => command.parent === parent);
  const lines =
    here.length > 0 ? here.map(lineOf) : meant.flatMap((each) => linesFromOutside(each, parent));
  return lines.length === 0 ? "" : `\n  Did you mean ${[...new Set(lines)].join(" or ")}?`;
}

/** Returns the hint for an unknown flag, given the flags that Commander found similar. */
export function suggestFlag(typed: string, similar: readonly string[]): string {
  const name = typed.replace(/^--|=.*/gs, "");
  return spellingHint(
    similar.filter(
      (flag) => !isDestructiveFlag(flag) || isMisspelling(name, flag.slice(2), EFFECT.destroys),
    ),
  );
}

/** Returns what may be suggested for a command that is not a subcommand of the typed group. */
function linesFromOutside(command: Command, typed: Command): readonly string[] {
  const effect = effectOf(command);
  const group = command.parent ?? command;
  if (effect === EFFECT.reads) return [lineOf(command)];
  if (typed.parent === null)
    return [effect === EFFECT.changes ? lineOf(command) : `${lineOf(group)} --help`];
  const hasSameSubject = QUEUE_GROUPS.includes(typed.name()) && group.parent === null;
  return effect === EFFECT.changes && hasSameSubject ? [lineOf(command)] : [];
}

/** Returns the names that are closest to `word`. Of equally close commands, only the least harmful ones remain. */
function similarCommands(word: string, parent: Command): readonly string[] {
  const similar = visibleSubcommands(parent)
    .map((command) => ({ name: command.name(), effect: effectOf(command) }))
    .filter(({ name, effect }) => isMisspelling(word, name, effect))
    .map((each) => ({ distance: editDistance(word, each.name), ...each }))
    .toSorted((a, b) => a.distance - b.distance || a.effect - b.effect);
  const [best] = similar;
  return similar
    .filter(({ distance, effect }) => distance === best?.distance && effect === best.effect)
    .map(({ name }) => name);
}

function isMisspelling(word: string, name: string, effect: Effect): boolean {
  // The word may be any argument, and `editDistance` needs short inputs.
  if (word.length > 2 * name.length) return false;
  const distance = editDistance(word.toLowerCase(), name);
  switch (effect) {
    case EFFECT.reads:
      return distance <= Math.min(2, name.length / 2);
    case EFFECT.changes:
      return distance <= 1;
    case EFFECT.destroys:
      return distance === 1 && name.length >= UNMISTAKABLE_LENGTH_MIN && word[0] === name[0];
  }
}

function spellingHint(names: readonly string[]): string {
  if (names.length === 0) return "";
  return `\n(Did you mean ${names.length > 1 ? "one of " : ""}${names.join(", ")}?)`;
}

function lineOf(command: Command): string {
  return ["kqueuey", ...pathOf(command)].join(" ");
}
