/** The options with which the outbox commands find their tables. */
import { type Command, Option } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import type { CliContext } from "../../environment.ts";
import { readSettings } from "../../outbox/connection/connection-settings.ts";
import { Database, type DatabaseAccess } from "../../outbox/database.ts";
import { type Tables, tablesOf } from "../../outbox/schema.ts";

/** The values of `--database`, `--table` and `--json`. */
export interface DatabaseOptions {
  readonly database?: string;
  readonly table: string;
  readonly json: boolean | undefined;
}

const URL_VARIABLE = "KQUEUEY_OUTBOX_DATABASE";
/** With any of these variables, the connection string is optional. */
const SERVER_VARIABLES = ["PGHOST", "PGHOSTADDR", "PGPORT", "PGDATABASE", "PGSERVICE"];

/** Creates `--table`. */
export function tableOption(): Option {
  const help = "the outbox table, optionally with its schema";
  return new Option("--table <name>", help).default("kqueuey_outbox");
}

/** Adds `--database` and `--table`. */
export function addDatabaseOptions(command: Command): Command {
  return command
    .option("--database <url>", `a connection string as for psql (${URL_VARIABLE})`)
    .addOption(tableOption());
}

/** Returns the tables that `--table` names. */
export function tablesFor({ table }: DatabaseOptions): Tables {
  const tables = tablesOf(table);
  if (tables !== undefined) return tables;
  throw new UsageError(
    `--table is ${JSON.stringify(table)}; it must be a name of up to 50 lowercase letters, digits and underscores, such as outbox or app.outbox`,
  );
}

/** Calls `run` with a connection pool, and always closes the pool afterwards. */
export async function withDatabase<T>(
  context: CliContext,
  options: DatabaseOptions,
  access: DatabaseAccess,
  run: (database: Database, tables: Tables) => Promise<T>,
): Promise<T> {
  const tables = tablesFor(options);
  const text = options.database ?? context.env[URL_VARIABLE] ?? "";
  if (text === "" && !SERVER_VARIABLES.some((name) => context.env[name]))
    throw new UsageError(
      `set --database or ${URL_VARIABLE} to a URL such as postgres://user@host/shop`,
    );
  const settings = readSettings(text, context.env);
  for (const keyword of settings.unsupported)
    context.err(
      `kqueuey: the PostgreSQL parameter ${keyword} is not supported and has no effect\n`,
    );
  const database = new Database(settings, access, context.nowMs);
  try {
    return await run(database, tables);
  } finally {
    await database.close();
  }
}
