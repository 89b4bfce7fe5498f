/**
 * Decides when this node takes an automatic backup, and reports backups that fail or are late.
 *
 * A backup is due one interval after the last one that the cluster recorded for the configured location. Each node that
 * could take it advertises a priority in its status reports, and the healthy node with the lowest number, and then the
 * lowest id, takes it. The same node is normally chosen each time, which keeps the increments small.
 *
 * The choice needs no consensus. If a network partition lets two backups overlap, the repository's locks protect both.
 */
import { errorMessage } from "@kqueuey/contract";
import type { ClusterSettings } from "../../broker/settings/cluster-settings.ts";
import { lastBackup, storeLastBackup } from "../../broker/settings/last-backup.ts";
import type { Logger } from "../../observe/log.ts";
import { isDamaged } from "../damage-scan.ts";
import type { BackupOutcome } from "./backup-process.ts";
import { VisibilityCheck, type VisibilityCheckDeps } from "./visibility-check.ts";

/** The priority of a node whose backup is running. Any other priority is a number of failed attempts. */
const RUNNING = -1;
/** A node must have been the choice for this long, so that even an idle peer has reported its priority meanwhile. */
const SETTLE_MS = 4_000;
/** The delay after a first failure. It doubles with each further one, up to the interval. */
const RETRY_MS = 30_000;
/** A cluster that has never recorded a backup reports that after this long, at the latest. */
const FIRST_BACKUP_MS_MAX = 600_000;

/** The settings of `BackupScheduler`. */
export interface BackupSchedulerOptions {
  readonly nodeId: number;
  readonly location: string;
  readonly intervalMs: number;
}

/** Dependencies of `BackupScheduler`. */
export interface BackupSchedulerDeps extends VisibilityCheckDeps {
  readonly settings: ClusterSettings;
  readonly logger: Pick<Logger, "info">;
  readonly clock: { monotonicMs(): number; nowMs(): number };
  isReady(): boolean;
  /** Returns the healthy peers. */
  peers(): readonly { readonly id: number; readonly priority: number | undefined }[];
  takeBackup(signal: AbortSignal): Promise<BackupOutcome>;
}

/** One node's part in automatic backups. */
export class BackupScheduler {
  readonly #options: BackupSchedulerOptions;
  readonly #deps: BackupSchedulerDeps;
  readonly #stopping = new AbortController();
  readonly #visibility: VisibilityCheck;
  readonly #unsubscribe: () => void;
  /** The last backup to the location. It is remembered, because a backup to another one replaces the record. */
  #last: { readonly madeAtMs: number; readonly monotonicMs: number } | undefined;
  #firstReadyMs: number | undefined;
  #chosenSinceMs: number | undefined;
  /** This node's failed attempts since the last backup that any node completed. */
  #failures = 0;
  #retryAtMs = 0;
  #priority: number | undefined;

  constructor(options: BackupSchedulerOptions, deps: BackupSchedulerDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#visibility = new VisibilityCheck(options.intervalMs, this.#stopping.signal, deps);
    this.#unsubscribe = deps.settings.onChange(() => {
      if (this.#firstReadyMs !== undefined) this.#readRecord();
    });
  }

  /** The priority to advertise, or undefined while this node cannot take a backup. */
  get priority(): number | undefined {
    return this.#priority;
  }

  /** Starts a backup if one is due and this node is chosen. Call it about once a second. */
  tick(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const isReady = this.#deps.isReady();
    if (isReady) this.#firstReadyMs ??= nowMs;
    if (this.#firstReadyMs === undefined) return;
    this.#readRecord();
    const ageMs = nowMs - (this.#last?.monotonicMs ?? this.#firstReadyMs);
    this.#reportLateness(ageMs);
    if (this.#priority === RUNNING) return;
    if (this.#last !== undefined) this.#visibility.tick(this.#last.madeAtMs, nowMs);
    this.#priority = isReady && nowMs >= this.#retryAtMs ? this.#failures : undefined;
    this.#chosenSinceMs = this.#isChosen() ? (this.#chosenSinceMs ?? nowMs) : undefined;
    const isDue = this.#last === undefined || ageMs >= this.#options.intervalMs;
    if (isDue && nowMs - (this.#chosenSinceMs ?? nowMs) >= SETTLE_MS) void this.#run();
  }

  /** Cancels a running backup, which another node then repeats. */
  stop(): void {
    this.#unsubscribe();
    this.#priority = undefined;
    this.#stopping.abort();
  }

  #readRecord(): void {
    const { clock, conditions, settings } = this.#deps;
    const record = lastBackup(settings);
    if (record?.place !== this.#options.location) return;
    const { madeAtMs } = record;
    if (madeAtMs === this.#last?.madeAtMs) return;
    // A time in the future comes from a wrong clock, and must not postpone the next backup.
    const ageMs = Math.max(0, clock.nowMs() - madeAtMs);
    this.#last = { madeAtMs, monotonicMs: clock.monotonicMs() - ageMs };
    this.#failures = 0;
    conditions.set("backup.failed", false);
  }

  #reportLateness(ageMs: number): void {
    const { intervalMs, location } = this.#options;
    const hasNone = lastBackup(this.#deps.settings) === undefined;
    const isLate = ageMs > 2 * intervalMs + SETTLE_MS || (hasNone && ageMs > FIRST_BACKUP_MS_MAX);
    const why =
      this.#last === undefined
        ? `no backup to ${location} has been recorded`
        : `the last backup to ${location} is ${Math.round(ageMs / 60_000)} min old`;
    this.#deps.conditions.set("backup.late", isLate, { why });
  }

  #isChosen(): boolean {
    const own = this.#priority;
    if (own === undefined) return false;
    const { nodeId } = this.#options;
    return this.#deps
      .peers()
      .every(({ id, priority = Infinity }) => own < priority || (own === priority && nodeId < id));
  }

  async #run(): Promise<void> {
    const { conditions, logger, settings } = this.#deps;
    const { intervalMs, location } = this.#options;
    this.#priority = RUNNING;
    try {
      const { summary, pruneError } = await this.#deps.takeBackup(this.#stopping.signal);
      const { id, madeAt, messages, addedBytes } = summary;
      if (isDamaged(summary)) {
        // Another node may have the lost bodies, but an early retry here would only store the same damage again.
        this.#fail(`backup ${id} is damaged: see kqueuey cluster lost`, intervalMs);
        return;
      }
      await storeLastBackup(settings, { place: location, madeAtMs: Date.parse(madeAt) });
      this.#readRecord();
      this.#visibility.confirm(Date.parse(madeAt));
      this.#priority = 0;
      logger.info("backup.completed", { id, location, messages, addedBytes });
      if (pruneError !== undefined)
        conditions.set("backup.failed", true, { why: `cannot remove old backups: ${pruneError}` });
    } catch (error) {
      this.#fail(errorMessage(error), Math.min(intervalMs, RETRY_MS * 2 ** this.#failures));
    }
  }

  #fail(why: string, retryMs: number): void {
    if (this.#stopping.signal.aborted) return;
    this.#failures += 1;
    this.#retryAtMs = this.#deps.clock.monotonicMs() + retryMs;
    this.#priority = undefined;
    this.#chosenSinceMs = undefined;
    this.#deps.conditions.set("backup.failed", true, { why });
  }
}
