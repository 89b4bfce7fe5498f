/** Shell completion: `kqueuey completion` prints a shell script, which calls the hidden `kqueuey complete`. */
import { ownerOfManagedQueue } from "@kqueuey/contract";
import { Argument, type Command } from "commander";
import { parseEndpoints } from "../../args/values.ts";
import { exampleText, withClient } from "../../cluster/cluster-command.ts";
import { type Candidate, type Completion, complete } from "../../completion/candidates.ts";
import {
  FILES,
  renderCandidate,
  SCRIPTS,
  SHELLS,
  type Shell,
  typedWords,
} from "../../completion/scripts.ts";
import { readContexts } from "../../contexts/contexts-file.ts";
import type { CliContext } from "../../environment.ts";

/** Timeout for listing names. A slower response is useless to a user who has pressed Tab. */
const NAMES_TIMEOUT_MS = 500;

/**
 * Registers `kqueuey completion` and `kqueuey complete`. `programFor` returns the command tree for the typed words, and
 * loads the server commands only if the words name such a command.
 */
export function addCompletion(
  program: Command,
  context: CliContext,
  programFor: (words: readonly string[]) => Promise<Command>,
): void {
  const shell = (): Argument => new Argument("<shell>", "the shell").choices(SHELLS);
  program
    .command("completion")
    .summary("print a shell completion script")
    .description(
      "Prints a script that completes commands, options, contexts and, if the cluster responds " +
        "quickly, queue and topic names. Load it from your shell's startup file, such as ~/.bashrc.",
    )
    .addArgument(shell())
    .addHelpText(
      "after",
      exampleText([
        "kqueuey completion bash >> ~/.bashrc",
        "kqueuey completion zsh >> ~/.zshrc",
        "kqueuey completion fish > ~/.config/fish/completions/kqueuey.fish",
      ]),
    )
    .action((name: Shell) => context.out(SCRIPTS[name]));
  program
    .command("complete", { hidden: true })
    .addArgument(shell())
    .argument("[words...]")
    .addHelpText("after", exampleText(["kqueuey complete fish -- queue sh"]))
    .action(async (name: Shell, given: readonly string[]) => {
      const words = typedWords(name, given);
      const completion = complete(await programFor(words), words);
      if (completion.names === "path") {
        context.out(`${FILES}\n`);
        return;
      }
      const candidates = [
        ...completion.candidates,
        ...(await nameCandidates(context, completion, words)),
      ];
      const current = words.at(-1) ?? "";
      context.out(candidates.map((each) => `${renderCandidate(name, each, current)}\n`).join(""));
    });
}

async function nameCandidates(
  context: CliContext,
  { names, before, typedPrefix }: Completion,
  words: readonly string[],
): Promise<readonly Candidate[]> {
  if (names === undefined || names === "path") return [];
  try {
    const found =
      names === "context"
        ? contextNames(context)
        : await clusterNames(context, names, words, typedPrefix);
    return found
      .filter((name) => name.startsWith(typedPrefix))
      .map((name) => ({ value: `${before}${name}`, description: "" }));
  } catch {
    // Completion cannot show errors. The command itself reports them when it runs.
    return [];
  }
}

function contextNames(context: CliContext): readonly string[] {
  return [...readContexts(context).contexts.keys()];
}

async function clusterNames(
  context: CliContext,
  kind: "queue" | "topic",
  words: readonly string[],
  prefix: string,
): Promise<readonly string[]> {
  const endpoint = valueIn(words, /^(-e|--endpoint)$/);
  const options = {
    endpoint: endpoint === undefined ? undefined : parseEndpoints(endpoint),
    context: valueIn(words, /^--context$/),
    caFile: valueIn(words, /^--ca-file$/),
    timeout: NAMES_TIMEOUT_MS,
    json: undefined,
  };
  const signal = AbortSignal.any([context.signal, AbortSignal.timeout(NAMES_TIMEOUT_MS)]);
  return withClient(context, options, async (client) => {
    if (kind === "queue") {
      const { queues } = await client.listQueues({ prefix, signal });
      return queues.filter((name) => ownerOfManagedQueue(name) === undefined);
    }
    return (await client.listTopics({ prefix, signal })).topics.map(({ name }) => name);
  });
}

/** Returns the value of an option that is already typed, as `--endpoint a` or `--endpoint=a`. */
function valueIn(words: readonly string[], flag: RegExp): string | undefined {
  const parts = words.slice(0, -1).flatMap((word) => {
    const at = word.startsWith("--") ? word.indexOf("=") : -1;
    return at === -1 ? [word] : [word.slice(0, at), word.slice(at + 1)];
  });
  const at = parts.findIndex((part) => flag.test(part));
  return at === -1 ? undefined : parts[at + 1];
}
