/**
 * Keeps the relay's batches in PostgreSQL. A *target* is a queue or topic, and has at most one batch.
 *
 * - A batch's key and rows are committed before it is sent, so any relay repeats the same batch under the same key.
 * - A batch never gains a row under its key. It may release rows after the cluster has refused it.
 * - Only the holder of a batch's lease can read its rows or settle it. The lease does not fence sends; the key does.
 * - `open_attempts` counts the attempts that may have stored the batch. Only a batch without any can get a new key.
 */
import { randomUUID } from "node:crypto";
import { RELAXED_LIMITS } from "@kqueuey/contract";
import { escapeLiteral } from "pg";
import type { Database } from "./database.ts";
import { type OutboxRow, ROW_BYTES, ROW_BYTES_MAX, ROW_COLUMNS } from "./outbox-row.ts";
import type { Tables } from "./schema.ts";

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

/** A target that has waiting rows. */
export interface PolledTarget {
  readonly target: string;
  /** Whether it has a row that is not blocked, and its batch is neither leased nor waiting for a retry. */
  readonly isDue: boolean;
  readonly isFailing: boolean;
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

  constructor(database: Database, tables: Tables) {
    this.#database = database;
    this.#tables = tables;
  }

  /** Rejects unless the tables exist and this role may change them. */
  async check(): Promise<void> {
    const { rows, batches } = this.#tables;
    await this.#database.transact(`
      UPDATE ${rows} SET error = NULL WHERE false;
      DELETE FROM ${rows} WHERE false RETURNING target, ${ROW_COLUMNS};
      INSERT INTO ${batches} (target) SELECT target FROM ${batches} WHERE false;
      UPDATE ${batches} SET lease = NULL WHERE false;
      DELETE FROM ${batches} WHERE false`);
  }

  /** Lists the targets that sort after `after`. It skips through the index, so a backlog does not slow it down. */
  poll(after: string): Promise<PolledTarget[]> {
    const { rows, batches } = this.#tables;
    const next = (previous: string): string =>
      `(SELECT target FROM ${rows} WHERE error IS NULL AND target > ${previous} ORDER BY target LIMIT 1)`;
    return this.#database.transact(`
      WITH RECURSIVE targets (name, position) AS (
        SELECT ${next(escapeLiteral(after))}, 1
        UNION ALL
        SELECT ${next("name")}, position + 1 FROM targets
        WHERE name IS NOT NULL AND position < ${POLL_TARGETS_MAX}
      )
      SELECT name AS target, batch.error IS NOT NULL AS "isFailing",
        CASE WHEN available_at > now() THEN false
          ELSE (SELECT id ${this.#sendableRows("name")} LIMIT 1) IS NOT NULL END AS "isDue"
      FROM targets LEFT JOIN ${batches} batch ON batch.target = name
      WHERE name IS NOT NULL ORDER BY position`);
  }

  /** Leases the target's batch, and first forms one if there is none. Returns undefined if it is not available. */
  async claim(target: string, lease: string, rowsMax: number): Promise<Batch | undefined> {
    const { batches } = this.#tables;
    const name = escapeLiteral(target);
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

      SELECT target, lease, key, key = ${key} AS "isNew", released_ids AS "releasedIds", error,
        floor(date_part('epoch', created_at) * 1000) AS "createdAtMs",
        date_part('epoch', now() - created_at) * 1000 AS "ageMs"
      FROM ${batches} WHERE ${held}`);
    return batch;
  }

  /** Returns the rows of a batch in order, or none if the lease is lost. An oversized row comes without its content. */
  read(batch: Batch): Promise<OutboxRow[]> {
    const { rows, batches } = this.#tables;
    const content = ["body", "binary_body", "attributes"].map(
      (column) => `CASE WHEN ${ROW_BYTES} <= ${ROW_BYTES_MAX} THEN ${column} END AS ${column}`,
    );
    return this.#database.transact(`
      SELECT ${ROW_COLUMNS}, ${content.join()} FROM ${rows}
      WHERE id = ANY ((SELECT row_ids FROM ${batches} WHERE ${isHeld(batch)})::bigint[])
        AND (target = ${escapeLiteral(batch.target)}) IS TRUE
      ORDER BY id`);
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
        UPDATE ${rows} SET error = coalesce(error, ${escapeLiteral(error)})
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
            error = ${retry === undefined ? "error" : escapeLiteral(retry.error)}`;
    const settled = await this.#database.transact(`
      ${heldBatch} FOR UPDATE;
      DELETE FROM ${rows} WHERE id = ANY (${arrayOf(stored)}) AND EXISTS (${heldBatch});
      ${marks.join("")}
      ${end} WHERE ${isHeld(batch)} RETURNING target`);
    return settled.length > 0;
  }

  /**
   * Returns the clauses that select a target's rows in order, without those behind a failed row of their FIFO group.
   * With `=` instead of `BETWEEN`, the planner could follow the primary key through the backlogs of other targets.
   */
  #sendableRows(target: string): string {
    const { rows } = this.#tables;
    return `
      FROM ${rows} waiting WHERE error IS NULL AND target BETWEEN ${target} AND ${target}
        AND (${target} NOT LIKE '%.fifo' OR NOT EXISTS (
          SELECT FROM ${rows} WHERE error IS NOT NULL
            AND target = waiting.target AND group_id = waiting.group_id
            AND (group_id, id) < (waiting.group_id, waiting.id)))
      ORDER BY target, id`;
  }
}

function isHeld({ target, lease }: Pick<Batch, "target" | "lease">): string {
  return `target = ${escapeLiteral(target)} AND lease = ${escapeLiteral(lease)}`;
}

/** Formats row ids or UUIDs, which need no quotes inside an array. */
function arrayOf(values: readonly string[]): string {
  return escapeLiteral(`{${values.join()}}`);
}
