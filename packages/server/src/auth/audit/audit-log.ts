/**
 * The audit log. Every administrative action and every rejected call is written to the log output and, if an audit
 * queue is configured, sent to that queue. Records never contain message bodies or secrets. Repeats of the same
 * rejection are aggregated into one line per ten seconds, so that an unauthenticated client cannot fill the disk. Each
 * access key has its own allowance of lines, so that no caller can push another caller's rejections out of the log.
 */
import type { LogFields, Logger } from "../../observe/log.ts";

/** An audited call. The property names are fields of the log output and must stay stable. */
export interface AuditEvent {
  /** The access key id, or "anonymous". */
  readonly who: string;
  /** The caller's remote address. */
  readonly from: string | undefined;
  /** The operation, such as `purgeQueue` or `POST /members`. */
  readonly what: string;
  /** The queue or access key that the operation targeted. */
  readonly on?: string | undefined;
  /** The comma-separated rights that the targeted access key has after the operation. */
  readonly allow?: string;
  /** The outcome: "done", or an error code. */
  readonly answer: string;
}

/** An event with its timestamp and node. `times` counts the aggregated repeats of a rejection. */
export type AuditRecord = AuditEvent & {
  readonly at: string;
  readonly node: number;
  readonly times?: number;
};

/** The dependencies of `AuditLog`. */
export interface AuditLogDeps {
  readonly node: number;
  readonly logger: Logger;
  readonly wallMs: () => number;
}

const AGGREGATION_WINDOW_MS = 10_000;
/** The distinct rejections per window that are logged for one access key, or for all anonymous callers together. */
const REJECTIONS_MAX = 1_000;
/** Further rejections are counted per address for this many addresses, and then without an address. */
const ADDRESSES_MAX = 100;
/** The maximum logged length of an operation or its target, which contain text that the client controls. */
const TEXT_LENGTH_MAX = 200;

/** A rejection within its aggregation window. */
interface Aggregate {
  readonly event: AuditEvent;
  readonly untilMs: number;
  /** The occurrences that have not been logged yet. */
  times: number;
}

/** Writes audit events and aggregates repeated rejections. */
export class AuditLog {
  /** An additional destination for the records. */
  sink: ((record: AuditRecord) => void) | undefined;
  readonly #options: AuditLogDeps;
  /** The open aggregates of each caller, oldest first. */
  readonly #rejections = new Map<string, Map<string, Aggregate>>();

  constructor(options: AuditLogDeps) {
    this.#options = options;
  }

  /** Records an action by an authorized caller, whether or not it succeeded. */
  recordAction(event: AuditEvent): void {
    this.#write("info", event);
  }

  /** Records a rejected call, or counts it if the same rejection was logged within the window. */
  recordRejection(rejection: AuditEvent): void {
    const { who, from, what, on } = rejection;
    const nowMs = this.#options.wallMs();
    const untilMs = nowMs + AGGREGATION_WINDOW_MS;
    const aggregates = this.#rejections.get(who) ?? new Map<string, Aggregate>();
    this.#rejections.set(who, aggregates);
    this.#closeEnded(aggregates, nowMs);
    const event = {
      ...rejection,
      what: what.slice(0, TEXT_LENGTH_MAX),
      ...(on === undefined ? {} : { on: on.slice(0, TEXT_LENGTH_MAX) }),
    };
    const name = JSON.stringify([from, event.what, event.on, event.answer]);
    const known = aggregates.get(name);
    if (known !== undefined) {
      known.times += 1;
    } else if (aggregates.size < REJECTIONS_MAX) {
      aggregates.set(name, { event, untilMs, times: 0 });
      this.#write("warn", event);
    } else {
      countOmitted(aggregates, rejection, untilMs);
    }
  }

  /** Logs the repeat counts of rejections whose aggregation window has ended. Call it about once a second. */
  tick(): void {
    const nowMs = this.#options.wallMs();
    for (const [who, aggregates] of this.#rejections) {
      this.#closeEnded(aggregates, nowMs);
      if (aggregates.size === 0) this.#rejections.delete(who);
    }
  }

  #closeEnded(aggregates: Map<string, Aggregate>, nowMs: number): void {
    for (const [name, aggregate] of aggregates) {
      if (isInWindow(aggregate, nowMs)) return;
      aggregates.delete(name);
      if (aggregate.times > 0) this.#write("warn", aggregate.event, aggregate.times);
    }
  }

  #write(level: "info" | "warn", event: AuditEvent, times?: number): void {
    const { node, logger, wallMs } = this.#options;
    const repeated = times === undefined ? {} : { times };
    const fields: LogFields = { ...event, ...repeated };
    logger[level](level === "info" ? "audit.act" : "audit.refused", fields);
    this.sink?.({ at: new Date(wallMs()).toISOString(), node, ...event, ...repeated });
  }
}

/** Counts a rejection that exceeds its caller's allowance, without its details. */
function countOmitted(
  aggregates: Map<string, Aggregate>,
  rejection: AuditEvent,
  untilMs: number,
): void {
  const hasRoom = aggregates.size < REJECTIONS_MAX + ADDRESSES_MAX;
  const from = hasRoom || aggregates.has(`from ${rejection.from}`) ? rejection.from : undefined;
  const name = `from ${from}`;
  const event = { who: rejection.who, from, what: "other", answer: "omitted" };
  const aggregate = aggregates.get(name) ?? { event, untilMs, times: 0 };
  aggregate.times += 1;
  aggregates.set(name, aggregate);
}

/**
 * Whether the aggregation window is still open. If the clock was set back to before the window's start, the window
 * counts as closed; otherwise it could stay open for years.
 */
function isInWindow({ untilMs }: { readonly untilMs: number }, nowMs: number): boolean {
  return nowMs < untilMs && nowMs >= untilMs - AGGREGATION_WINDOW_MS;
}
