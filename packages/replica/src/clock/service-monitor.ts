/**
 * Detects the outages after which a leader starts a grace for the leases of workers. The age of the last entry proves
 * nothing, because an idle group writes none. Every replica instead records when it last saw its group in service, so
 * whichever becomes the leader knows the length of the gap. A replica that has just been opened assumes an outage.
 */
import type { GroupId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";

/** The longest gap in service that is no outage. An ordinary election is shorter. */
const GAP_MS_MAX = 2_000;
/** A grace that started this shortly before the end of an outage makes a further one unnecessary. */
const GRACE_AGE_MS_MAX = 1_000;

/** The collaborators of {@link ServiceMonitor}. */
export interface ServiceMonitorDeps {
  readonly group: GroupId;
  machine(): Pick<QueueMachine, "appliedIndex" | "now" | "graceStartMs" | "mayHaveWorkerLeases">;
  /** Returns false while this node refuses calls to data groups. See metadata-lag.ts. */
  isMetadataCurrent(): boolean;
}

/** One replica's record of when workers could renew their leases. Its times are monotonic. */
export class ServiceMonitor {
  readonly #deps: ServiceMonitorDeps;
  #servedAtMs = Number.NEGATIVE_INFINITY;
  /** When the last outage ended, until its grace is in the log. */
  #resumedAtMs: number | undefined;
  #appliedIndex = 0;

  constructor(deps: ServiceMonitorDeps) {
    this.#deps = deps;
  }

  /** Records a message from a leader that has committed an entry with its own time. */
  recordLeaderContact(nowMs: number, clusterMs: number): void {
    if (!this.#recordService(nowMs) || this.#resumedAtMs === undefined) return;
    const hasRecentEntry = clusterMs - this.#deps.machine().now <= GRACE_AGE_MS_MAX;
    // In both cases the leader has started a grace, or else only this replica was cut off.
    if (hasRecentEntry || nowMs - this.#resumedAtMs > GAP_MS_MAX) this.#resumedAtMs = undefined;
  }

  /** Records a run of this replica as a ready leader. While commands are waiting, only a commit is proof of service. */
  recordLeaderRun(nowMs: number, hasWaitingCommands: boolean): void {
    const { appliedIndex } = this.#deps.machine();
    if (!hasWaitingCommands || appliedIndex > this.#appliedIndex) this.#recordService(nowMs);
    this.#appliedIndex = appliedIndex;
  }

  /** Whether an entry that the leader closes now must start a grace. This holds for every entry during an outage. */
  startsGrace(nowMs: number, clusterMs: number): boolean {
    if (nowMs - this.#servedAtMs > GAP_MS_MAX) return this.#deps.machine().mayHaveWorkerLeases;
    return this.isGraceDue(nowMs, clusterMs);
  }

  /** Whether an outage has ended whose grace has not been applied, so that the leader must write an entry. */
  isGraceDue(nowMs: number, clusterMs: number): boolean {
    if (this.#resumedAtMs === undefined) return false;
    const { graceStartMs, mayHaveWorkerLeases } = this.#deps.machine();
    const resumedAt = clusterMs - (nowMs - this.#resumedAtMs);
    if (mayHaveWorkerLeases && graceStartMs < resumedAt - GRACE_AGE_MS_MAX) return true;
    this.#resumedAtMs = undefined;
    return false;
  }

  /** Returns false and records nothing if this node would refuse a renewal. */
  #recordService(nowMs: number): boolean {
    const deps = this.#deps;
    if (deps.group !== 0 && deps.machine().mayHaveWorkerLeases && !deps.isMetadataCurrent())
      return false;
    if (nowMs - this.#servedAtMs > GAP_MS_MAX) this.#resumedAtMs = nowMs;
    this.#servedAtMs = nowMs;
    return true;
  }
}
