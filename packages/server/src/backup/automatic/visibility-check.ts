/**
 * Checks that this node can see the backups that the other nodes have recorded.
 *
 * The node that takes a backup cannot always tell a share from the local folder beneath a missing mount. Every other
 * node therefore looks for the backup in its own view of the location. This also tests that node's mount or credentials
 * before it has to take over.
 */
import { errorMessage } from "@kqueuey/contract";
import type { Conditions } from "../../observe/conditions.ts";

/** The delay before each search. An NFS client caches a folder's listing for up to a minute by default. */
const DELAY_MS_MAX = 65_000;

/** Dependencies of `VisibilityCheck`. */
export interface VisibilityCheckDeps {
  readonly conditions: Pick<Conditions, "set">;
  /** Rejects unless this node can read the summary of the backup of that time, or of a later one. */
  findBackup(madeAtMs: number, signal: AbortSignal): Promise<unknown>;
}

interface Search {
  readonly madeAtMs: number;
  readonly startMs: number;
  hasStarted: boolean;
}

/** Reports `backup.missing` from a failed search until this node finds or stores a backup. */
export class VisibilityCheck {
  readonly #delayMs: number;
  readonly #signal: AbortSignal;
  readonly #deps: VisibilityCheckDeps;
  #confirmedMadeAtMs: number | undefined;
  #search: Search | undefined;

  constructor(intervalMs: number, signal: AbortSignal, deps: VisibilityCheckDeps) {
    this.#delayMs = Math.min(intervalMs, DELAY_MS_MAX);
    this.#signal = signal;
    this.#deps = deps;
  }

  /** Plans or starts a search for the last recorded backup, unless this node has already seen it. */
  tick(madeAtMs: number, nowMs: number): void {
    if (madeAtMs === this.#confirmedMadeAtMs) return;
    this.#search ??= { madeAtMs, startMs: nowMs + this.#delayMs, hasStarted: false };
    if (!this.#search.hasStarted && nowMs >= this.#search.startMs) void this.#run(this.#search);
  }

  /** Records that this node has seen a backup. The result of a search that is still running is ignored. */
  confirm(madeAtMs: number): void {
    this.#confirmedMadeAtMs = madeAtMs;
    this.#search = undefined;
    this.#deps.conditions.set("backup.missing", false);
  }

  async #run(search: Search): Promise<void> {
    search.hasStarted = true;
    const why = await this.#deps
      .findBackup(search.madeAtMs, this.#signal)
      .then(() => undefined, errorMessage);
    if (this.#search !== search || this.#signal.aborted) return;
    this.#search = undefined;
    if (why === undefined) this.confirm(search.madeAtMs);
    else this.#deps.conditions.set("backup.missing", true, { why });
  }
}
