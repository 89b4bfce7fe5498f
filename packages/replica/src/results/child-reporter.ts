/**
 * Reports the endings of children from the Raft group that this node leads to the groups of their parents. In each
 * *round*, the leader sends some unreported blocks to one group, and then logs that exactly those bits are cleared.
 *
 * - A bit is cleared only after the parent's group has committed it, or after the parent's queue has been deleted.
 * - Each target group has at most one round in progress, and no round waits for that of another group.
 * - A parent in the leader's own group gets its reports in the same way.
 *
 * Reports are safe to repeat, so a new leader simply sends the blocks that it finds.
 */
import { ByteWriter, type GroupId, type MonotonicMs } from "@kqueuey/base";
import {
  type ChildReport,
  encodeClearReports,
  encodeReportChildren,
  type QueueMachine,
} from "@kqueuey/queue";
import type { LeaderContext } from "../proposals/leader-context.ts";
import type { LeaderTask } from "../proposals/leader-task.ts";

/** The maximum number of blocks in a round. Their command has less than 64 KiB, so it travels as an urgent frame. */
export const ROUND_BLOCKS_MAX = 200;
/** The time between the starts of two rounds, unless the first one was full. It lets many endings share one report. */
export const ROUND_EVERY_MS = 20;
/** The pause after a failed call or proposal. */
const RETRY_AFTER_MS = 100;

/** The collaborators of {@link ChildReporter}. */
export interface ChildReporterDeps extends Pick<LeaderContext, "call" | "propose"> {
  machine(): Pick<QueueMachine, "unreported">;
  /** Returns this node's copy of group 0, which may be stale. */
  metadata(): Pick<QueueMachine, "remoteQueues" | "transfers"> | undefined;
}

/** The reporter of one period of leadership. */
export class ChildReporter implements LeaderTask {
  readonly #deps: ChildReporterDeps;
  /** When the next round for each target group may begin. The time is infinite during a round. */
  readonly #dueAtMs = new Map<GroupId, number>();
  #nowMs = 0;

  constructor(deps: ChildReporterDeps) {
    this.#deps = deps;
  }

  /** Begins the rounds that are due. */
  run(nowMs: MonotonicMs): void {
    const { unreported } = this.#deps.machine();
    if (unreported.isEmpty) return;
    this.#nowMs = nowMs;
    for (const group of unreported.groups()) {
      if ((this.#dueAtMs.get(group) ?? 0) <= nowMs)
        this.#report(group, unreported.reportsFor(group, ROUND_BLOCKS_MAX));
    }
  }

  #report(group: GroupId, reports: readonly ChildReport[]): void {
    const nextRoundMs = this.#nowMs + (reports.length < ROUND_BLOCKS_MAX ? ROUND_EVERY_MS : 0);
    this.#dueAtMs.set(group, Number.POSITIVE_INFINITY);
    const writer = new ByteWriter();
    encodeReportChildren(writer, reports);
    this.#deps.call(group, { kind: "command", command: writer.take() }, (reply) => {
      if (reply.kind === "outcome" && reply.outcome.kind === "done") {
        this.#clear(group, reports, nextRoundMs);
        return;
      }
      const obsolete = reports.filter((report) => this.#isQueueDeleted(report));
      if (obsolete.length === 0) this.#retryLater(group);
      else this.#clear(group, obsolete, this.#nowMs + RETRY_AFTER_MS);
    });
  }

  /**
   * Whether the parent's queue or partition is certainly gone, which even a stale catalogue can prove. This also ends
   * the reports to a group that no longer exists, as after a recovery from data directories.
   */
  #isQueueDeleted({ parent: { queueId } }: ChildReport): boolean {
    const metadata = this.#deps.metadata();
    const publicId = metadata?.remoteQueues.parentOf(queueId) ?? queueId;
    return metadata?.transfers.locate(publicId) === "gone";
  }

  #clear(group: GroupId, reports: readonly ChildReport[], nextRoundMs: number): void {
    const writer = new ByteWriter();
    encodeClearReports(writer, reports);
    this.#deps.propose(writer.take(), reports.length, {
      settled: () => this.#dueAtMs.set(group, nextRoundMs),
      lost: () => this.#retryLater(group),
    });
  }

  #retryLater(group: GroupId): void {
    this.#dueAtMs.set(group, this.#nowMs + RETRY_AFTER_MS);
  }
}
