/**
 * The audit log. It records administrative actions, rejected calls, and accesses to messages, such as peeks, searches
 * and cancellations. Records go to the log output and, if one is configured, to the audit queue. They never contain
 * message bodies, search terms or secrets.
 *
 * Repeats of a rejection or an access are aggregated into one line per ten seconds, so that a client cannot fill the
 * disk. Each access key has separate allowances of lines for rejections, failed accesses and successful accesses. A
 * flood therefore hides neither another caller's records nor what its own caller has read.
 */
import type { LogFields, Logger } from "../../observe/log.ts";
import type { AuditedChanges } from "./audited-changes.ts";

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
  readonly changes?: AuditedChanges | undefined;
  /** The outcome: "done", or an error code. */
  readonly answer: string;
}

/** An event with its timestamp and node. `times` counts the aggregated repeats. */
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
/** The distinct events per window in one allowance. All anonymous callers count as one access key. */
const EVENTS_MAX = 1_000;
/** Further events are counted per address for this many addresses, and then without an address. */
const ADDRESSES_MAX = 100;
/** The maximum logged length of an operation or its target, which contain text that the client controls. */
const TEXT_LENGTH_MAX = 200;

type Level = "info" | "warn";

/** An event within its aggregation window. */
interface Aggregate {
  readonly level: Level;
  event: AuditEvent;
  readonly untilMs: number;
  /** The occurrences that have not been logged yet. */
  times: number;
}

/** Writes audit events and aggregates their repeats. */
export class AuditLog {
  /** An additional destination for the records. */
  sink: ((record: AuditRecord) => void) | undefined;
  readonly #options: AuditLogDeps;
  /** The open aggregates of each allowance, oldest first. */
  readonly #allowances = new Map<string, Map<string, Aggregate>>();

  constructor(options: AuditLogDeps) {
    this.#options = options;
  }

  /** Records an action by an authorized caller, whether or not it succeeded. */
  recordAction(event: AuditEvent): void {
    this.#write("info", event);
  }

  /** Records a rejected call, or counts it if the same rejection was logged within the window. */
  recordRejection(rejection: AuditEvent): void {
    this.#aggregate("warn", rejection);
  }

  /** Records an authorized access to messages, or counts it if its key has made the same one within the window. */
  recordAccess(access: AuditEvent): void {
    this.#aggregate("info", access);
  }

  #aggregate(level: Level, given: AuditEvent): void {
    const { who, from, what, on, answer } = given;
    const nowMs = this.#options.wallMs();
    const allowance = `${level} ${answer === "done"} ${who}`;
    const aggregates = this.#allowances.get(allowance) ?? new Map<string, Aggregate>();
    this.#allowances.set(allowance, aggregates);
    this.#closeEnded(aggregates, nowMs);
    const event = {
      ...given,
      what: what.slice(0, TEXT_LENGTH_MAX),
      ...(on === undefined ? {} : { on: on.slice(0, TEXT_LENGTH_MAX) }),
    };
    const first = { level, event, untilMs: nowMs + AGGREGATION_WINDOW_MS, times: 0 };
    const name = JSON.stringify([level === "warn" && from, event.what, event.on, answer]);
    const known = aggregates.get(name);
    if (known !== undefined) {
      known.times += 1;
      // A count of accesses from several addresses must not be attributed to one of them.
      if (known.event.from !== from) known.event = { ...event, from: undefined };
    } else if (aggregates.size < EVENTS_MAX) {
      aggregates.set(name, first);
      this.#write(level, event);
    } else {
      countOmitted(aggregates, first);
    }
  }

  /** Logs the repeat counts of events whose aggregation window has ended. Call it about once a second. */
  tick(nowMs: number = this.#options.wallMs()): void {
    for (const [allowance, aggregates] of this.#allowances) {
      this.#closeEnded(aggregates, nowMs);
      if (aggregates.size === 0) this.#allowances.delete(allowance);
    }
  }

  /** Logs all repeat counts. A node calls it before it stops, when it can no longer send to the audit queue. */
  close(): void {
    this.sink = undefined;
    this.tick(Number.POSITIVE_INFINITY);
  }

  #closeEnded(aggregates: Map<string, Aggregate>, nowMs: number): void {
    for (const [name, aggregate] of aggregates) {
      if (isInWindow(aggregate, nowMs)) return;
      aggregates.delete(name);
      if (aggregate.times > 0) this.#write(aggregate.level, aggregate.event, aggregate.times);
    }
  }

  #write(level: Level, event: AuditEvent, times?: number): void {
    const { node, logger, wallMs } = this.#options;
    const repeated = times === undefined ? {} : { times };
    const fields: LogFields = { ...event, ...repeated };
    logger[level](level === "info" ? "audit.act" : "audit.refused", fields);
    this.sink?.({ at: new Date(wallMs()).toISOString(), node, ...event, ...repeated });
  }
}

/** Counts an event that exceeds its caller's allowance, without its details. */
function countOmitted(aggregates: Map<string, Aggregate>, omitted: Aggregate): void {
  const { who, from: address } = omitted.event;
  const hasRoom = aggregates.size < EVENTS_MAX + ADDRESSES_MAX;
  const from = hasRoom || aggregates.has(`from ${address}`) ? address : undefined;
  const name = `from ${from}`;
  const event = { who, from, what: "other", answer: "omitted" };
  const aggregate = aggregates.get(name) ?? { ...omitted, event };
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
