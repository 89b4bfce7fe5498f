/**
 * Computes the completions at the cursor from the command tree. The placeholder of an argument or option value
 * determines its kind: for example, `<queue>` completes to the name of an existing queue.
 */
import type { Command, Option } from "commander";
import { visibleSubcommands } from "../args/command-tree.ts";
import { optionsByFlag, reorderArguments } from "../args/reorder.ts";

/** One entry of the completion menu. */
export interface Candidate {
  readonly value: string;
  readonly description: string;
}

/** The fixed candidates, or the kind of names to look up. */
export interface Completion {
  readonly candidates: readonly Candidate[];
  /** The kind of names that the caller must look up in the cluster, the contexts file or the file system. */
  readonly names: "queue" | "topic" | "context" | "path" | undefined;
  /** The text to put before each name: `--to=` in `--to=ord`. */
  readonly before: string;
  /** The part of the name that is already typed. */
  readonly typedPrefix: string;
}

/** Completes the last of `words`, which are the words up to the cursor without `kqueuey`. */
export function complete(program: Command, words: readonly string[]): Completion {
  const current = words.at(-1) ?? "";
  const typed = words.slice(0, -1);
  const ended = typed.includes("--");
  const { path, words: ordered } = reorderArguments(program, typed);
  const command = commandOf(program, path);
  const options = new Map([...optionsByFlag(program), ...optionsByFlag(command)]);
  const open = ended ? undefined : options.get(typed.at(-1) ?? "");
  if (open?.required === true) return valuesOf(open, "", current);
  const [flag = ""] = current.split("=");
  if (!ended && flag.startsWith("--") && flag !== current) {
    const option = options.get(flag);
    const begin = current.slice(flag.length + 1);
    return option === undefined ? listed([]) : valuesOf(option, `${flag}=`, begin);
  }
  if (!ended && current.startsWith("-"))
    return listed(optionsOf(command).filter(startsWith(current)));
  if (command.commands.length > 0) return listed(commandsOf(command).filter(startsWith(current)));
  const { registeredArguments: all } = command;
  const last = all.at(-1);
  const count = countArguments(options, ordered.slice(path.length));
  const argument = all[count] ?? (last?.variadic === true ? last : undefined);
  if (argument === undefined) return listed([]);
  return completeValue({ name: argument.name(), choices: argument.argChoices }, "", current);
}

function commandOf(program: Command, path: readonly string[]): Command {
  return path.reduce(
    (command, name) => command.commands.find((each) => each.name() === name) ?? command,
    program,
  );
}

function countArguments(options: ReadonlyMap<string, Option>, words: readonly string[]): number {
  let count = 0;
  for (let at = 0; at < words.length; at += 1) {
    const word = words[at] ?? "";
    if (word === "--") return count + words.length - at - 1;
    if (!/^-./.test(word)) count += 1;
    else if (options.get(word)?.required === true) at += 1;
  }
  return count;
}

function valuesOf(option: Option, before: string, begin: string): Completion {
  const name = /<(.+)>/.exec(option.flags)?.[1] ?? "";
  return completeValue({ name, choices: option.argChoices }, before, begin);
}

function completeValue(
  slot: { readonly name: string; readonly choices: readonly string[] | undefined },
  before: string,
  typedPrefix: string,
): Completion {
  const { name, choices } = slot;
  if (choices !== undefined) {
    const candidates = choices.map((value) => ({ value: `${before}${value}`, description: "" }));
    return listed(candidates.filter(startsWith(`${before}${typedPrefix}`)));
  }
  const isName = name === "queue" || name === "topic" || name === "context" || name === "path";
  return { candidates: [], names: isName ? name : undefined, before, typedPrefix };
}

function listed(candidates: readonly Candidate[]): Completion {
  return { candidates, names: undefined, before: "", typedPrefix: "" };
}

function startsWith(text: string): (candidate: Candidate) => boolean {
  return ({ value }) => value.startsWith(text);
}

function commandsOf(command: Command): readonly Candidate[] {
  return visibleSubcommands(command).map((each) => ({
    value: each.name(),
    description: each.summary() || each.description(),
  }));
}

function optionsOf(command: Command): readonly Candidate[] {
  return command
    .createHelp()
    .visibleOptions(command)
    .map(({ long, short, description }) => ({ value: long ?? short ?? "", description }));
}
