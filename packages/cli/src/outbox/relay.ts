/**
 * The outbox relay. It polls for targets that have rows, and gives each a *turn*: one attempt of one batch. Turns of
 * different targets run concurrently, and a target with more rows goes to the end of the line. All durable state is in
 * PostgreSQL (see batch-store.ts), so a relay may crash or freeze at any point, and any number of them may run.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterClient } from "@kqueuey/client";
import { attemptBatch } from "./batch-attempt.ts";
import {
  BATCH_BYTES,
  BATCH_ROWS_MAX,
  type Batch,
  type BatchStore,
  LEASE_MS,
  POLL_TARGETS_MAX,
  type PolledTarget,
  type Settlement,
} from "./batch-store.ts";
import { StallDetector } from "./stall-detector.ts";

/** The collaborators of `Relay`. */
export interface RelayDeps {
  readonly store: Omit<BatchStore, "check">;
  readonly client: ClusterClient;
  /** Stops the relay after the turns in progress. */
  readonly signal: AbortSignal;
  nowMs(): number;
  log(level: "info" | "warn" | "error", event: string, fields?: object): void;
}

/** What a relay has done since its start. */
export interface RelayCounts {
  rows: number;
  batches: number;
  errors: number;
}

interface Turn {
  readonly rowsMax: number;
  /** Whether the target's last attempt failed, so that this one may well run into its timeout. */
  readonly isFailing: boolean;
}

/** The number of concurrent turns, which bounds the relay's memory. Failing targets get at most half of them. */
const TURNS_MAX = 32;
/**
 * The cluster has room for 93 keys per second. Each partial batch therefore delays the next poll by this time, which
 * makes batches larger when many targets are busy.
 */
const PAUSE_PER_BATCH_MS = 25;
/** The pause as a multiple of a poll's duration, which grows with the rows that are blocked in FIFO groups. */
const PAUSE_PER_POLL = 4;
const PAUSE_MS_MAX = 5_000;
/** How fast batches grow again after a full queue has made them smaller. */
const BATCH_GROWTH = 1.25;
const DATABASE_LOG_INTERVAL_MS = 10_000;
const STALL_LOG_INTERVAL_MS = 60_000;
const STANDBY_CHECK_INTERVAL_MS = 1_000;
/** A failed poll usually costs a new connection, so the next one waits for this time. */
const PAUSE_AFTER_FAILURE_MS = 500;
const LOGGED_IDS_MAX = 10;

/** Moves rows from the outbox table to the cluster. */
export class Relay {
  readonly counts: RelayCounts = { rows: 0, batches: 0, errors: 0 };
  readonly #deps: RelayDeps;
  readonly #stallDetector: StallDetector;
  /** The targets that wait for a turn, in order. */
  readonly #waiting = new Map<string, Turn>();
  readonly #running = new Map<string, Turn & { lease: string; done: Promise<void> }>();
  /** The last target of a poll that could not list all of them. */
  #pollAfter = "";
  #partialBatches = 0;
  #isRenewing = false;
  #databaseLoggedAtMs = Number.NEGATIVE_INFINITY;
  /** The last time at which no commit was waiting for a standby. */
  #standbyCheckedAtMs = Number.NEGATIVE_INFINITY;
  /** Undefined unless a stall has been logged and its end has not. */
  #stallLoggedAtMs: number | undefined;

  constructor(deps: RelayDeps) {
    this.#deps = deps;
    this.#stallDetector = new StallDetector(() => deps.nowMs());
  }

  /** Why the relay is stalled, or undefined if it is not. */
  get stallReason(): string | undefined {
    return this.#stallDetector.reason;
  }

  /** Runs until the signal is aborted. It outlasts failures of the database and of the cluster. */
  async run(pollIntervalMs: number): Promise<void> {
    const { signal } = this.#deps;
    const timer = setInterval(() => {
      void this.#renewLeases();
      // The loop below cannot report a poll that hangs.
      this.#reportStall();
    }, LEASE_MS / 3);
    while (!signal.aborted) {
      const startedMs = this.#deps.nowMs();
      const hasPolled = await this.#poll();
      this.#reportStall();
      const loadMs = Math.max(
        hasPolled ? PAUSE_PER_POLL * (this.#deps.nowMs() - startedMs) : PAUSE_AFTER_FAILURE_MS,
        PAUSE_PER_BATCH_MS * this.#partialBatches,
      );
      this.#partialBatches = 0;
      const pauseMs = Math.max(pollIntervalMs, Math.min(loadMs, PAUSE_MS_MAX));
      await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
    }
    await Promise.all([...this.#running.values()].map(({ done }) => done));
    clearInterval(timer);
  }

  /** Returns whether the poll succeeded. */
  async #poll(): Promise<boolean> {
    this.#stallDetector.pollStarted();
    try {
      await this.#checkStandby();
      const targets = await this.#deps.store.poll(this.#pollAfter);
      this.#pollAfter = targets[POLL_TARGETS_MAX - 1]?.target ?? "";
      this.#stallDetector.pollSucceeded(targets, this.#pollAfter === "");
      this.#enqueue(targets);
      return true;
    } catch (thrown) {
      this.#waiting.clear();
      this.#stallDetector.pollFailed(textOf(thrown));
      this.#reportDatabaseError(thrown);
      return false;
    }
  }

  /**
   * A commit that waits for a standby keeps its server process even after the relay has disconnected. Further turns
   * would therefore use up the server's connections, one for each target.
   */
  async #checkStandby(): Promise<void> {
    const nowMs = this.#deps.nowMs();
    if (nowMs < this.#standbyCheckedAtMs + STANDBY_CHECK_INTERVAL_MS) return;
    if (await this.#deps.store.isWaitingForStandby())
      throw new Error(
        "PostgreSQL is waiting for a synchronous standby: restore the standby, or change synchronous_standby_names",
      );
    this.#standbyCheckedAtMs = nowMs;
  }

  #enqueue(targets: readonly PolledTarget[]): void {
    for (const { target, nextId, isAvailable, error } of targets) {
      const isDue = isAvailable && nextId !== null;
      if (!isDue || this.#running.has(target) || this.#waiting.has(target)) continue;
      const isFailing = error !== null;
      // Failing targets leave room in the line for the others.
      if (this.#waiting.size < (isFailing ? 1 : 2) * POLL_TARGETS_MAX)
        this.#waiting.set(target, { rowsMax: BATCH_ROWS_MAX, isFailing });
    }
    this.#startTurns();
  }

  #startTurns(): void {
    let failing = [...this.#running.values()].filter(({ isFailing }) => isFailing).length;
    for (const [target, turn] of this.#waiting) {
      if (this.#running.size === TURNS_MAX || this.#deps.signal.aborted) return;
      if (turn.isFailing && ++failing > TURNS_MAX / 2) continue;
      this.#waiting.delete(target);
      const lease = randomUUID();
      const done = this.#takeTurn(target, lease, turn)
        .catch(this.#reportDatabaseError)
        .then((next) => {
          this.#running.delete(target);
          if (next !== undefined) this.#waiting.set(target, next);
          this.#startTurns();
        });
      this.#running.set(target, { lease, done, ...turn });
    }
  }

  /** Returns the target's next turn if that should not wait for a poll. */
  async #takeTurn(target: string, lease: string, turn: Turn): Promise<Turn | undefined> {
    const { store, client } = this.#deps;
    const batch = await store.claim(target, lease, turn.rowsMax);
    if (batch === undefined) return undefined;
    const rows = await store.read(batch);
    const settlement = await attemptBatch(client, batch, rows);
    if (!(await store.settle(batch, settlement))) {
      this.#deps.log("warn", "outbox.lease_lost", { target });
      return undefined;
    }
    this.#report(batch, settlement);
    if (settlement.retry !== undefined) return undefined;
    if (settlement.stored.length < rows.length) return turn;
    const bytes = rows.reduce((sum, row) => sum + row.bytes, 0);
    if (batch.isNew && rows.length < turn.rowsMax && bytes < BATCH_BYTES) {
      this.#partialBatches += 1;
      return undefined;
    }
    const fitted = batch.releasedIds.length > 0 ? rows.length : turn.rowsMax;
    const rowsMax = Math.min(BATCH_ROWS_MAX, Math.floor(fitted * BATCH_GROWTH) + 1);
    return { rowsMax, isFailing: false };
  }

  #report({ target, error: earlier }: Batch, { stored, failed, retry }: Settlement): void {
    this.counts.rows += stored.length;
    if (stored.length > 0) this.counts.batches += 1;
    if (failed[0] !== undefined) {
      const ids = failed.slice(0, LOGGED_IDS_MAX).map(({ id }) => id);
      const { error } = failed[0];
      this.#deps.log("error", "outbox.rows_failed", { target, count: failed.length, ids, error });
    }
    if (retry !== undefined) {
      this.counts.errors += 1;
      const isNewCode = retry.error.split(":")[0] !== earlier?.split(":")[0];
      if (isNewCode)
        this.#deps.log("warn", "outbox.target_failing", { target, error: retry.error });
    } else if (earlier !== null && stored.length > 0)
      this.#deps.log("info", "outbox.target_recovered", { target });
  }

  #reportStall(): void {
    const reason = this.stallReason;
    const nowMs = this.#deps.nowMs();
    const loggedAtMs = this.#stallLoggedAtMs;
    if (reason === undefined) {
      if (loggedAtMs !== undefined) this.#deps.log("info", "outbox.resumed");
      this.#stallLoggedAtMs = undefined;
    } else if (loggedAtMs === undefined || nowMs >= loggedAtMs + STALL_LOG_INTERVAL_MS) {
      this.#deps.log("error", "outbox.stalled", { reason });
      this.#stallLoggedAtMs = nowMs;
    }
  }

  async #renewLeases(): Promise<void> {
    if (this.#isRenewing || this.#running.size === 0) return;
    this.#isRenewing = true;
    const leases = [...this.#running.values()].map(({ lease }) => lease);
    await this.#deps.store.renew(leases).catch(this.#reportDatabaseError);
    this.#isRenewing = false;
  }

  readonly #reportDatabaseError = (thrown: unknown): undefined => {
    this.counts.errors += 1;
    const nowMs = this.#deps.nowMs();
    if (nowMs < this.#databaseLoggedAtMs + DATABASE_LOG_INTERVAL_MS) return;
    this.#databaseLoggedAtMs = nowMs;
    this.#deps.log("warn", "outbox.database_error", { error: textOf(thrown) });
  };
}

function textOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown);
}
