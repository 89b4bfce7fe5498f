/**
 * Logs the messages that outlived their queue's retention period. The first expiry is logged at once, and later ones
 * are summed up, so that a queue that loses messages all day cannot flood the log output.
 */
import type { QueueId, QueueMachine } from "@kqueuey/queue";
import type { Logger } from "./log.ts";

/** The minimum time between two reports. */
const REPORT_INTERVAL_MS = 60_000;
/** The number of queues that get their own line in one report. The others share a line. */
const QUEUES_PER_REPORT = 10;
const ADVICE =
  "run more workers, lengthen the retention period, or give failing messages a dead-letter queue";

type ExpiryCounts = Pick<QueueMachine, "expired" | "expiries">;

/** Writes the `messages.expired` lines. */
export class ExpiryLog {
  readonly #logger: Pick<Logger, "warn">;
  /** The machine that the reported counts refer to. Installing a snapshot replaces it, and restarts its counts. */
  #machine: WeakRef<ExpiryCounts> | undefined;
  #reported = 0;
  #reportedByQueue = new Map<QueueId, number>();
  #nextReportMs = Number.NEGATIVE_INFINITY;

  constructor(logger: Pick<Logger, "warn">) {
    this.#logger = logger;
  }

  /** Reports the expiries since the last report, if there are any and a report is due. */
  check(machine: ExpiryCounts, nowMs: number): void {
    if (machine !== this.#machine?.deref()) {
      this.#machine = new WeakRef(machine);
      this.#reported = 0;
      this.#reportedByQueue.clear();
    }
    let unreported = machine.expired - this.#reported;
    if (unreported === 0 || nowMs < this.#nextReportMs) return;
    const queues = machine.expiries();
    // The partitions of a queue have its name, and share a line.
    const byName = new Map<string, number>();
    for (const { id, name, count } of queues) {
      byName.set(name, (byName.get(name) ?? 0) + count - (this.#reportedByQueue.get(id) ?? 0));
    }
    const largest = [...byName]
      .map(([queue, count]) => ({ queue, count }))
      .filter(({ count }) => count > 0)
      .sort((a, b) => b.count - a.count)
      .slice(0, QUEUES_PER_REPORT);
    for (const { queue, count } of largest) {
      this.#logger.warn("messages.expired", { queue, count, advice: ADVICE });
      unreported -= count;
    }
    if (unreported > 0)
      this.#logger.warn("messages.expired", { count: unreported, advice: ADVICE });
    this.#reported = machine.expired;
    this.#reportedByQueue = new Map(queues.map(({ id, count }) => [id, count]));
    this.#nextReportMs = nowMs + REPORT_INTERVAL_MS;
  }
}
