/**
 * The connections to PostgreSQL. Every transaction is a single message of the simple query protocol, which the server
 * runs to its end without the client. A frozen relay therefore holds no row lock, and no state outlives a transaction,
 * as connection poolers require. That protocol has no parameters, so all text passes through `escapeLiteral`.
 */
import { KQueueyError } from "@kqueuey/contract";
import { DatabaseError, Pool, type QueryResultRow } from "pg";

const CONNECTIONS_MAX = 4;
const CONNECT_TIMEOUT_MS = 10_000;
const STATEMENT_TIMEOUT_MS = 30_000;
const UNDEFINED_TABLE = "42P01";
/** The SQLSTATE classes of failed connections, exhausted resources and shutdowns. */
const TRANSIENT_STATE = /^(08|53|57)/;

/**
 * A batch must be durable before it is sent. A row security policy must fail a deletion instead of skipping it, which
 * would send the row again. The table's statistics usually date from a time when it was empty, so the planner is kept
 * from plans that read the whole backlog for each batch.
 */
const SETTINGS = `
  SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
  SET LOCAL synchronous_commit = on;
  SET LOCAL row_security = off;
  SET LOCAL statement_timeout = ${STATEMENT_TIMEOUT_MS};
  SET LOCAL lock_timeout = '2s';
  SET LOCAL enable_seqscan = off;
  SET LOCAL enable_bitmapscan = off;
  SET LOCAL enable_sort = off;
  SET LOCAL jit = off;`;

/** A pool of connections, which reconnects after failures. */
export class Database {
  readonly #pool: Pool;

  constructor(url: string) {
    this.#pool = new Pool({
      connectionString: url,
      fallback_application_name: "kqueuey outbox",
      max: CONNECTIONS_MAX,
      connectionTimeoutMillis: CONNECT_TIMEOUT_MS,
      query_timeout: STATEMENT_TIMEOUT_MS + CONNECT_TIMEOUT_MS,
      keepAlive: true,
    });
    // The pool discards an idle connection that fails, and the next transaction reports a lasting failure.
    this.#pool.on("error", () => undefined);
  }

  /** Runs the statements as one transaction, and returns the rows of the last one. */
  async transact<Row extends QueryResultRow>(statements: string): Promise<Row[]> {
    try {
      return [await this.#pool.query<Row>(SETTINGS + statements)].flat().at(-1)?.rows ?? [];
    } catch (error) {
      throw translateError(error);
    }
  }

  close(): Promise<void> {
    return this.#pool.end();
  }
}

function translateError(cause: unknown): KQueueyError {
  // A host with several addresses fails with one error for each.
  const first: unknown = cause instanceof AggregateError ? cause.errors[0] : cause;
  const text = first instanceof Error ? first.message : String(first);
  if (!(cause instanceof DatabaseError) || TRANSIENT_STATE.test(cause.code ?? ""))
    return new KQueueyError("UNAVAILABLE", `PostgreSQL is unavailable: ${text}`, {
      cause,
      details: { place: "PostgreSQL" },
    });
  const advice =
    cause.code === UNDEFINED_TABLE ? ": run the SQL that `kqueuey outbox schema` prints" : "";
  return new KQueueyError("CONFIG_INVALID", `PostgreSQL: ${text}${advice}`, { cause });
}
