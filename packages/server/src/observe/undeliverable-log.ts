/**
 * Logs the copies of published messages that were dropped or dead-lettered. The first ones are logged at once, and
 * later ones are summed up, so that a subscription whose queue is missing all day cannot flood the log output.
 */
import type { QueueMachine, UndeliverableCopies } from "@kqueuey/queue";
import type { Logger } from "./log.ts";

/** The minimum time between two reports. */
const REPORT_INTERVAL_MS = 60_000;
/** The number of lines in one report that name a topic. Further copies share one line per event and reason. */
const NAMED_LINES_MAX = 100;

type Cause = UndeliverableCopies["cause"];

/** The name of each cause in log lines and metrics, and what an operator can do about it. */
export const UNDELIVERABLE_REASONS: Readonly<Record<Cause, { reason: string; advice: string }>> = {
  "target-gone": { reason: "missing", advice: "create the queue, or unsubscribe it" },
  forbidden: {
    reason: "forbidden",
    advice: "allow the topic in the queue's policy, or unsubscribe the queue",
  },
  full: { reason: "full", advice: "run more workers, or raise the queue's maximum length" },
  unsuitable: {
    reason: "too_large",
    advice: "raise the queue's maximum message size, or publish at most ten attributes",
  },
  discarded: { reason: "discarded", advice: "none is needed, because an operator discarded them" },
};

interface Line {
  readonly event: "copies.dropped" | "copies.dead-lettered";
  readonly names: Readonly<Record<string, string | number>>;
  readonly cause: Cause;
  count: number;
}

/** Writes the `copies.dropped` and `copies.dead-lettered` lines of one node. */
export class UndeliverableLog {
  readonly #logger: Pick<Logger, "warn">;
  readonly #lines = new Map<string, Line>();
  #nextReportMs = Number.NEGATIVE_INFINITY;

  constructor(logger: Pick<Logger, "warn">) {
    this.#logger = logger;
  }

  /** Adds copies to the next report. Their queues are looked up at once, while their subscriptions still exist. */
  add(copies: readonly UndeliverableCopies[], metadata: QueueMachine | undefined): void {
    for (const { topic, subscription, cause, isStored, count } of copies) {
      const event = isStored ? "copies.dead-lettered" : "copies.dropped";
      const own = `${event} ${cause} ${subscription}`;
      const isNamed = topic !== "" && (this.#lines.has(own) || this.#lines.size < NAMED_LINES_MAX);
      const key = isNamed ? own : `${event} ${cause}`;
      const queue = metadata?.subscriptions.lane(subscription)?.queue;
      const names = { topic, subscription, ...(queue !== undefined && { queue }) };
      const line = this.#lines.get(key) ?? { event, names: isNamed ? names : {}, cause, count: 0 };
      line.count += count;
      this.#lines.set(key, line);
    }
  }

  /** Writes a report if there is anything to report and one is due. */
  check(nowMs: number): void {
    if (this.#lines.size === 0 || nowMs < this.#nextReportMs) return;
    this.#nextReportMs = nowMs + REPORT_INTERVAL_MS;
    this.flush();
  }

  /** Writes a report at once. */
  flush(): void {
    for (const { event, names, cause, count } of this.#lines.values())
      this.#logger.warn(event, { ...names, count, ...UNDELIVERABLE_REASONS[cause] });
    this.#lines.clear();
  }
}
