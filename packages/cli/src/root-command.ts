/** Creates the root of the command tree, and runs a command line in a tree that may hold only some of the commands. */
import { Command } from "commander";
import { HELP_LAYOUT } from "./args/help-layout.ts";
import { type ReorderedArguments, reorderArguments } from "./args/reorder.ts";
import { announceCommand, exampleText } from "./cluster/cluster-command.ts";
import { loadCommands, serverCommandsIn } from "./commands/server-commands.ts";
import type { CliContext } from "./environment.ts";
import { EXIT_CODE } from "./errors/exit-code.ts";
import { type Invocation, reportFailure } from "./errors/report-failure.ts";
import { packageVersion } from "./version.ts";

/** A command tree, and the command line in the order that it expects. */
export type PreparedProgram = readonly [program: Command, ordered: ReorderedArguments];

/** Runs a command line in the tree that `prepare` builds, and returns the exit code. Never throws. */
export async function runProgram(
  args: readonly string[],
  context: CliContext,
  prepare: (args: readonly string[], context: CliContext) => Promise<PreparedProgram>,
): Promise<number> {
  const json = hasJsonFlag(args);
  let invocation: Invocation = { program: new Command("kqueuey"), path: [], json };
  try {
    const [program, { path, words }] = await prepare(args, context);
    invocation = { program, path, json };
    await program.parseAsync(words.length === 0 ? ["--help"] : words, { from: "user" });
    return EXIT_CODE.done;
  } catch (error) {
    return reportFailure(context, error, invocation);
  }
}

/** Builds a tree with only the server command that the first argument names, so that no other command is loaded. */
export async function prepareServerCommand(
  args: readonly string[],
  context: CliContext,
): Promise<PreparedProgram> {
  const program = createRootCommand(context);
  for (const add of (await loadCommands(serverCommandsIn([args[0]]))).values())
    add(program, context);
  return [program, reorderArguments(program, args)];
}

/** Creates the program without any commands. */
export function createRootCommand(context: CliContext): Command {
  return (
    new Command("kqueuey")
      .description("KQueuey: a Raft-replicated, SQS-compatible message queue.")
      .version(packageVersion(), "-v, --version", "print the version")
      // Options after a command belong to that command, not to the program.
      .enablePositionalOptions()
      .exitOverride()
      .hook("preAction", (_, command) => announceCommand(context, command))
      .configureOutput({
        writeOut: context.out,
        writeErr: context.err,
        outputError: () => undefined,
      })
      .configureHelp(HELP_LAYOUT)
      .showSuggestionAfterError()
      .addHelpText(
        "after",
        exampleText([
          "kqueuey dev --nodes 1",
          "kqueuey queue create orders",
          'kqueuey send orders "hello"',
          "kqueuey work orders -- cat",
        ]),
      )
  );
}

function hasJsonFlag(args: readonly string[]): boolean {
  const end = args.indexOf("--");
  return args.slice(0, end === -1 ? args.length : end).includes("--json");
}
