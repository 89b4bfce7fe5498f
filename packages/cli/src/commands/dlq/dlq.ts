/** The `kqueuey dlq` commands. The cluster decides which dead letters the name of a queue means. */
import type { Command } from "commander";
import { exampleText } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { addDlqDelete, addDlqPurge } from "./delete.ts";
import { addDlqList } from "./list.ts";
import { addDlqRedrive } from "./redrive.ts";
import { addDlqShow } from "./show.ts";

/** Registers `kqueuey dlq` and its subcommands. */
export function addDlq(program: Command, context: CliContext): void {
  const dlq = program
    .command("dlq")
    .summary("inspect, redrive and delete dead letters")
    .addHelpText("after", exampleText(["kqueuey dlq list orders", "kqueuey dlq redrive orders"]));
  for (const add of [addDlqList, addDlqShow, addDlqRedrive, addDlqDelete, addDlqPurge])
    add(dlq, context);
}
