/**
 * Keeps the relay's batches in PostgreSQL. A *target* is a queue or topic, and has at most one batch.
 *
 * - A batch's key and rows are committed before it is sent, so any relay repeats the same batch under the same key.
 * - A batch never gains a row under its key. It may release rows after the cluster has refused it.
 * - Only the holder of a batch's lease can read its rows or settle it. The lease does not fence sends; the key does.
 * - `open_attempts` counts the attempts that may have stored the batch. Only a batch without any can get a new key.
 * - Outside the database, the name of a target is always in its escaped form (see text-encoding.ts).
 */
import { randomUUID } from "node:crypto";
import { RELAXED_LIMITS } from "@kqueuey/contract";
import { escapeLiteral } from "pg";
import { type Database, INSUFFICIENT_PRIVILEGE, sqlStateOf } from "./database.ts";
import {
  type OutboxRow,
  ROW_BYTES,
  ROW_BYTES_MAX,
  ROW_COLUMNS,
  SHORT_TEXT_COLUMNS,
} from "./outbox-row.ts";
import type { Tables } from "./schema.ts";
import {
  asciiLiteral,
  escapedForm,
  isConversionError,
  literalOfEscaped,
  selectUnconvertible,
} from "./text-encoding.ts";

/** The maximum number of rows in a batch. */
export const BATCH_ROWS_MAX: number = RELAXED_LIMITS.batchEntries.max;
/** A batch ends with the row with which it reaches this size. */
export const BATCH_BYTES: number = 1024 * 1024;
/** The number of targets that one poll examines. */
export const POLL_TARGETS_MAX = 1_000;
/** How long after its last renewal another relay may take a batch over. */
export const LEASE_MS = 3_000;
const LEASE_END = `clock_timestamp() + interval '${LEASE_MS} ms'`;
/** A batch that has only been refused is formed again at this age, so that it can wait for its target indefinitely. */
const KEY_RENEWAL_AGE = "interval '1 hour'";
const IS_SMALL = `${ROW_BYTES} <= ${ROW_BYTES_MAX}`;

/** A target that has waiting rows. */
export interface PolledTarget {
  readonly target: string;
  /** The first of its rows that is not blocked in a FIFO group. */
  readonly nextId: string | null;
  /** Whether its batch is neither leased nor waiting for a retry. */
  readonly isAvailable: boolean;
  /** Why the last attempt of its batch failed. */
  readonly error: string | null;
}

/** A batch that this relay has leased. */
export interface Batch {
  readonly target: string;
  readonly lease: string;
  readonly key: string;
  /** The creation time and the age come from the database's clock. */
  readonly createdAtMs: number;
  readonly ageMs: number;
  /** Whether this is the batch's first attempt. */
  readonly isNew: boolean;
  readonly releasedIds: readonly string[];
  /** Why the previous attempt failed. */
  readonly error: string | null;
}

/** What an attempt has decided about the rows of a batch. Rows that it does not list are released. */
export interface Settlement {
  readonly stored: readonly string[];
  readonly failed: readonly { readonly id: string; readonly error: string }[];
  /** The rows to send again under the same key. If there are none, the batch has ended. */
  readonly remaining: readonly string[];
  /** Whether the attempt may have stored the remaining rows. */
  readonly isInDoubt?: boolean;
  /** Set if the next attempt must wait. */
  readonly retry?: { readonly delayMs: number; readonly error: string };
}

/** The transactions of a relay. */
export class BatchStore {
  readonly #database: Database;
  readonly #tables: Tables;
  #mayReadActivity = true;
  /** The commits that were waiting for a standby at the last check. */
  #waitingCommits: readonly string[] = [];

  constructor(database: Database, tables: Tables) {
    this.#database = database;
    this.#tables = tables;
  }

  /** Rejects unless the tables exist and this role may change them. */
  async check(): Promise<void> {
    const { rows, batches } = this.#tables;
    await this.#database.transact(`
      UPDATE ${rows} SET error = NULL WHERE false;
      DELETE FROM ${rows} WHERE false RETURNING target, group_id, ${SHORT_TEXT_COLUMNS.join()}, ${ROW_COLUMNS};
      INSERT INTO ${batches} (target) SELECT target FROM ${batches} WHERE false;
      UPDATE ${batches} SET lease = NULL WHERE false;
      DELETE FROM ${batches} WHERE false`);
  }

  /**
   * Returns whether a relay's commit has waited for a synchronous standby since the previous call. PostgreSQL does not
   * say when a wait began, so one observation could be the brief wait at the end of a slow transaction.
   */
  async isWaitingForStandby(): Promise<boolean> {
    if (!this.#mayReadActivity) return false;
    try {
      const sessions = await this.#database.inspect<{ id: string }>(`
        SELECT concat_ws(' ', pid, query_start) AS id FROM pg_stat_activity
        WHERE wait_event = 'SyncRep' AND application_name = current_setting('application_name')
          AND query_start < now() - interval '${LEASE_MS} ms'`);
      const earlier = this.#waitingCommits;
      this.#waitingCommits = sessions.map(({ id }) => id);
      return sessions.some(({ id }) => earlier.includes(id));
    } catch (error) {
      if (sqlStateOf(error) !== INSUFFICIENT_PRIVILEGE) throw error;
      this.#mayReadActivity = false;
      return false;
    }
  }

  /**
   * Lists the targets that sort after `after`. It skips through the index, so a backlog does not slow it down. It
   * rejects on a read-only server, where an empty table does not mean that there is nothing to send.
   */
  poll(after: string): Promise<PolledTarget[]> {
    const { rows, batches } = this.#tables;
    const next = (previous: string): string =>
      `(SELECT target, id FROM ${rows} WHERE error IS NULL AND target > ${previous} ORDER BY target, id LIMIT 1)`;
    // An old snapshot keeps deleted rows in the index. Starting at `first_id` avoids a second pass over them.
    return this.#database.inspect(`
      ${requireWritable(this.#tables)};
      WITH RECURSIVE targets (name, first_id, position) AS (
        SELECT target, id, 1 FROM ${next(literalOfEscaped(after))} oldest
        UNION ALL
        SELECT target, id, position + 1 FROM targets, LATERAL ${next("name")} oldest
        WHERE position < ${POLL_TARGETS_MAX}
      )
      SELECT ${escapedForm("name")} AS target, batch.error,
        (available_at > now()) IS NOT TRUE AS "isAvailable",
        (SELECT id ${this.#sendableRows("name", "id >= first_id")} LIMIT 1) AS "nextId"
      FROM targets LEFT JOIN ${batches} batch ON batch.target = name
      ORDER BY position`);
  }

  /** Leases the target's batch, and first forms one if there is none. Returns undefined if it is not available. */
  async claim(target: string, lease: string, rowsMax: number): Promise<Batch | undefined> {
    const { batches } = this.#tables;
    const name = literalOfEscaped(target);
    const key = escapeLiteral(randomUUID());
    const held = isHeld({ target, lease });
    const [batch] = await this.#database.transact<Batch>(`
      INSERT INTO ${batches} (target) SELECT ${name}
      WHERE NOT EXISTS (SELECT FROM ${batches} WHERE target = ${name}) ON CONFLICT DO NOTHING;

      UPDATE ${batches}
      SET lease = ${escapeLiteral(lease)}, available_at = ${LEASE_END}, open_attempts = open_attempts + 1
      WHERE target = (
        SELECT target FROM ${batches} WHERE target = ${name} AND available_at <= now()
        FOR UPDATE SKIP LOCKED);

      UPDATE ${batches} SET key = ${key}, created_at = now(), released_ids = '{}', row_ids = ARRAY(
        SELECT id FROM (
          SELECT id, sum(bytes) OVER (ORDER BY id) - bytes AS bytes_before
          FROM (SELECT id, ${ROW_BYTES} AS bytes ${this.#sendableRows(name)} LIMIT ${rowsMax}) oldest
        ) summed WHERE bytes_before < ${BATCH_BYTES})
      WHERE ${held} AND (key IS NULL OR (open_attempts = 1 AND created_at < now() - ${KEY_RENEWAL_AGE}));

      SELECT ${escapedForm("target")} AS target, lease, key, key = ${key} AS "isNew",
        released_ids AS "releasedIds", error,
        floor(date_part('epoch', created_at) * 1000) AS "createdAtMs",
        date_part('epoch', now() - created_at) * 1000 AS "ageMs"
      FROM ${batches} WHERE ${held}`);
    return batch;
  }

  /**
   * Returns the rows of a batch in order, or none if the lease is lost. A row comes without its content if it is
   * oversized or cannot be converted to UTF-8.
   */
  async read(batch: Batch): Promise<OutboxRow[]> {
    try {
      return await this.#fetchRows(batch, [], []);
    } catch (error) {
      if (!isConversionError(error)) throw error;
    }
    const allText = `concat_ws(' ', group_id, ${SHORT_TEXT_COLUMNS.join()},
      CASE WHEN ${IS_SMALL} THEN concat_ws(' ', body, attributes) END)`;
    const withBadText = await this.#findUnconvertible(batch, allText);
    // A failed row keeps its group if possible, because the later rows of a FIFO group must wait for it.
    const withBadGroup = await this.#findUnconvertible(batch, "group_id");
    return this.#fetchRows(batch, withBadText, withBadGroup);
  }

  /** Extends the leases that are still held. */
  async renew(leases: readonly string[]): Promise<void> {
    const { batches } = this.#tables;
    await this.#database.transact(`
      UPDATE ${batches} SET available_at = ${LEASE_END} WHERE target IN (
        SELECT target FROM ${batches} WHERE lease = ANY (${arrayOf(leases)}) FOR UPDATE SKIP LOCKED)`);
  }

  /** Records the outcome of an attempt and ends the lease. Returns false, and changes nothing, if the lease is lost. */
  async settle(batch: Batch, settlement: Settlement): Promise<boolean> {
    const { rows, batches } = this.#tables;
    const { stored, failed, remaining, isInDoubt, retry } = settlement;
    const heldBatch = `SELECT FROM ${batches} WHERE ${isHeld(batch)}`;
    const marks = failed.map(
      ({ id, error }) => `
        UPDATE ${rows} SET error = coalesce(error, ${asciiLiteral(error)})
        WHERE id = ${escapeLiteral(id)} AND EXISTS (${heldBatch});`,
    );
    const listed = [...stored, ...failed.map(({ id }) => id), ...remaining];
    const end =
      remaining.length === 0
        ? `DELETE FROM ${batches}`
        : `UPDATE ${batches} SET lease = NULL, row_ids = ${arrayOf(remaining)},
            released_ids = released_ids || ARRAY(
              SELECT id FROM unnest(row_ids) id WHERE id <> ALL (${arrayOf(listed)})),
            open_attempts = open_attempts - ${isInDoubt === true ? 0 : 1},
            available_at = now() + interval '${retry?.delayMs ?? 0} ms',
            error = ${retry === undefined ? "error" : asciiLiteral(retry.error)}`;
    const settled = await this.#database.transact(`
      ${heldBatch} FOR UPDATE;
      DELETE FROM ${rows} WHERE id = ANY (${arrayOf(stored)}) AND EXISTS (${heldBatch});
      ${marks.join("")}
      ${end} WHERE ${isHeld(batch)} RETURNING true`);
    return settled.length > 0;
  }

  #fetchRows(
    batch: Batch,
    withBadText: readonly string[],
    withBadGroup: readonly string[],
  ): Promise<OutboxRow[]> {
    const isConvertible = `id <> ALL (${arrayOf(withBadText)})`;
    return this.#database.transact(`
      SELECT ${ROW_COLUMNS}, ${isConvertible} AS is_convertible,
        ${columnsIf(`id <> ALL (${arrayOf(withBadGroup)})`, ["group_id"])},
        ${columnsIf(isConvertible, SHORT_TEXT_COLUMNS)},
        ${columnsIf(`${isConvertible} AND ${IS_SMALL}`, ["body", "binary_body", "attributes"])}
      ${this.#rowsOf(batch)}`);
  }

  async #findUnconvertible(batch: Batch, expression: string): Promise<string[]> {
    const found = await this.#database.transact<{ id: string }>(
      selectUnconvertible(`SELECT id, ${expression} AS content ${this.#rowsOf(batch)}`),
    );
    return found.map(({ id }) => id);
  }

  /** Returns the clauses that select the rows of a leased batch in order. */
  #rowsOf(batch: Batch): string {
    const { rows, batches } = this.#tables;
    return `
      FROM ${rows} WHERE id = ANY ((SELECT row_ids FROM ${batches} WHERE ${isHeld(batch)})::bigint[])
        AND (target = ${literalOfEscaped(batch.target)}) IS TRUE
      ORDER BY id`;
  }

  /**
   * Returns the clauses that select a target's rows in order, without those behind a failed row of their FIFO group.
   * With `=` instead of `BETWEEN`, the planner could follow the primary key through the backlogs of other targets.
   */
  #sendableRows(target: string, condition = "true"): string {
    const { rows } = this.#tables;
    return `
      FROM ${rows} waiting WHERE error IS NULL AND target BETWEEN ${target} AND ${target} AND ${condition}
        AND (${target} NOT LIKE '%.fifo' OR NOT EXISTS (
          SELECT FROM ${rows} WHERE error IS NOT NULL
            AND target = waiting.target AND group_id = waiting.group_id
            AND (group_id, id) < (waiting.group_id, waiting.id)))
      ORDER BY target, id`;
  }
}

/** Returns a statement that fails on a read-only server, and that writes nothing. */
export function requireWritable({ rows }: Tables): string {
  return `SELECT FROM ${rows} WHERE false FOR UPDATE`;
}

function columnsIf(condition: string, columns: readonly string[]): string {
  return columns.map((column) => `CASE WHEN ${condition} THEN ${column} END AS ${column}`).join();
}

function isHeld({ target, lease }: Pick<Batch, "target" | "lease">): string {
  return `target = ${literalOfEscaped(target)} AND lease = ${escapeLiteral(lease)}`;
}

/** Formats row ids or UUIDs, which need no quotes inside an array. */
function arrayOf(values: readonly string[]): string {
  return escapeLiteral(`{${values.join()}}`);
}
