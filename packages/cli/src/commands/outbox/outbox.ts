/** `kqueuey outbox`: sends the messages that applications insert into a PostgreSQL table. */
import type { Command } from "commander";
import { exampleText, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { schemaOf } from "../../outbox/schema.ts";
import { type DatabaseOptions, tableOption, tablesFor } from "./database-options.ts";
import { addOutboxRelay } from "./relay.ts";
import { addOutboxStatus } from "./status.ts";

const SCHEMA_EXAMPLE = "kqueuey outbox schema | psql postgres://localhost/shop";

/** Registers `kqueuey outbox` and its subcommands. */
export function addOutbox(program: Command, context: CliContext): void {
  const outbox = program
    .command("outbox")
    .summary("send messages from inside PostgreSQL transactions")
    .addHelpText(
      "after",
      exampleText([SCHEMA_EXAMPLE, "kqueuey outbox relay --database postgres://localhost/shop"]),
    );
  outbox
    .command("schema")
    .summary("print the SQL that creates the outbox table")
    .description("Prints the SQL that creates the outbox's tables. It is safe to run it again.")
    .addOption(tableOption())
    .option("--json", "print JSON")
    .addHelpText("after", exampleText([SCHEMA_EXAMPLE]))
    .action((options: DatabaseOptions) => {
      const sql = schemaOf(tablesFor(options));
      print(context, options, { json: { sql }, text: sql });
    });
  addOutboxRelay(outbox, context);
  addOutboxStatus(outbox, context);
}
