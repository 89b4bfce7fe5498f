/**
 * The audit log. Every administrative action and every rejected call is written to the log output and, if an audit
 * queue is configured, sent to that queue. Records never contain message bodies or secrets. Repeats of the same
 * rejection are aggregated into one line per ten seconds, so that an unauthenticated client cannot fill the disk.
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
/**
 * The maximum number of distinct rejections tracked at once. While this many are tracked, new rejections are not
 * logged.
 */
const REJECTIONS_MAX = 1_000;
/** The maximum logged length of an operation, which contains paths and headers that the client controls. */
const OPERATION_LENGTH_MAX = 200;

/** Writes audit events and aggregates repeated rejections. */
export class AuditLog {
  /** An additional destination for the records. */
  sink: ((record: AuditRecord) => void) | undefined;
  readonly #options: AuditLogDeps;
  readonly #rejections = new Map<
    string,
    { readonly event: AuditEvent; readonly untilMs: number; times: number }
  >();

  constructor(options: AuditLogDeps) {
    this.#options = options;
  }

  /** Records an action by an authorized caller, whether or not it succeeded. */
  recordAction(event: AuditEvent): void {
    this.#write("info", event);
  }

  /** Records a rejected call, or counts it if the same rejection was logged within the window. */
  recordRejection(rejection: AuditEvent): void {
    const event = { ...rejection, what: rejection.what.slice(0, OPERATION_LENGTH_MAX) };
    const nowMs = this.#options.wallMs();
    const name = JSON.stringify([event.who, event.from, event.what, event.on, event.answer]);
    const known = this.#rejections.get(name);
    if (known !== undefined && isInWindow(known, nowMs)) {
      known.times += 1;
      return;
    }
    this.tick();
    if (this.#rejections.size >= REJECTIONS_MAX) return;
    this.#rejections.set(name, { event, untilMs: nowMs + AGGREGATION_WINDOW_MS, times: 0 });
    this.#write("warn", event);
  }

  /** Logs the repeat counts of rejections whose aggregation window has ended. Call it about once a second. */
  tick(): void {
    const nowMs = this.#options.wallMs();
    for (const [name, rejection] of this.#rejections) {
      if (isInWindow(rejection, nowMs)) continue;
      const { event, times } = rejection;
      this.#rejections.delete(name);
      if (times > 0) this.#write("warn", event, times);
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

/**
 * Whether the aggregation window is still open. If the clock was set back to before the window's start, the window
 * counts as closed; otherwise it could stay open for years.
 */
function isInWindow({ untilMs }: { readonly untilMs: number }, nowMs: number): boolean {
  return nowMs < untilMs && nowMs >= untilMs - AGGREGATION_WINDOW_MS;
}
