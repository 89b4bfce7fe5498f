/** `kqueuey move`: moves messages between KQueuey queues, SQS queues and files. */
import type { Command } from "commander";
import {
  addClusterOptions,
  announceTarget,
  type ClusterOptions,
  print,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { Mover } from "../../move/mover.ts";
import { openSource, openTarget, usesDefaultCluster } from "../../move/open-side.ts";
import { reportOf } from "../../move/report.ts";
import { Progress, type Step } from "../../render/progress.ts";

interface MoveOptions extends ClusterOptions {
  readonly follow: boolean | undefined;
}

/** Adds `move`. */
export function addMoveCommand(parent: Command, context: CliContext): void {
  const command = parent
    .command("move")
    .summary("move messages between queues, clusters, SQS and files")
    .description(
      "Moves messages with their order, attributes, due times and options, or refuses if the target cannot hold them. " +
        "A KQueuey source is paused during the move. If the move is interrupted, run it again: no message is lost.",
    )
    .argument("<from>", "QUEUE, CONTEXT:QUEUE, the URL of an SQS queue, or FILE.jsonl")
    .argument("<to>", "an existing queue or a file, in the same forms")
    .option("--follow", "keep moving new messages until the command is stopped");
  addClusterOptions(command, [
    "kqueuey move staging:orders prod:orders",
    "kqueuey move https://sqs.eu-west-1.amazonaws.com/123456789012/orders orders --follow",
    "kqueuey move orders orders.jsonl",
  ]).action((from: string, to: string, options: MoveOptions) => move(context, from, to, options));
}

async function move(
  context: CliContext,
  from: string,
  to: string,
  options: MoveOptions,
): Promise<void> {
  const lines = {
    checked: new Progress(context, "checked"),
    moved: new Progress(context, "moved"),
  };
  const clear = (): void => {
    for (const line of Object.values(lines)) line.end();
  };
  const closers: (() => unknown)[] = [clear];
  const deps = {
    context,
    options,
    follows: options.follow === true,
    signal: context.signal,
    onClose: (close: () => unknown) => void closers.push(close),
    progress: (verb: keyof typeof lines, step: Step) => lines[verb].show({ hasBar: true, ...step }),
    notify(text: string): void {
      clear();
      // With --json, redirected standard error must hold at most one JSON document.
      if (options.json !== true || context.errIsTerminal === true)
        context.err(`kqueuey: ${text}\n`);
    },
  };
  try {
    if ([from, to].some(usesDefaultCluster)) announceTarget(context, options, "change");
    const source = await openSource(from, deps);
    const mover = new Mover(source, await openTarget(to, deps), deps);
    await mover.run();
    const remainder = await source.remainder();
    clear();
    print(context, options, reportOf({ from, to }, mover.totals, remainder));
    if (context.signal.aborted && !deps.follows && (remainder.messages > 0 || !remainder.isFinal))
      throw new CommandExit(EXIT_CODE.interrupted);
  } finally {
    await Promise.all(closers.map(async (close) => close()));
  }
}
