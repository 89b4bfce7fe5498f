/**
 * Tracks node conditions: non-fatal problems such as a full disk or rejected connections. A condition is logged when it
 * begins, every ten minutes while it lasts, and when it ends, however often it recurs in between. While a condition is
 * active, `/readyz` and `kqueuey cluster status` show its name. docs/specification/diagnoses.md says what to do about
 * each condition.
 */
import type { LogFields, Logger } from "./log.ts";

/** The conditions that `Conditions` tracks. The names are also log events and metric labels. */
export const CONDITION_NAMES = [
  "accept.failed",
  "auth.open",
  "backup.failed",
  "backup.late",
  "backup.missing",
  "calls.refused",
  "certificate.ends",
  "certificate.expired",
  "clock.offset",
  "clock.set",
  "clock.wrong",
  "connections.refused",
  "counter.high",
  "declare.incomplete",
  "descriptors.short",
  "disk.full",
  "disk.tight",
  "keys.sealed",
  "memory.short",
  "messages.lost",
  "messages.stuck",
  "peers.foreign",
  "peers.plaintext",
  "peers.untrusted",
  "replica.stopped",
  "schedules.ahead",
  "storage.corrupt",
] as const;

/**
 * The condition of blocked log output. It is not logged, because the line could not be written. The logger reports the
 * lost lines afterwards.
 */
export const LOG_BLOCKED = "log.blocked";

/** The log fields of the `disk.full` condition. */
export const DISK_FULL: LogFields = {
  advice:
    "free disk space or drain queues (see kqueuey top): sends are rejected while no quorum has free space; receives and acknowledgements still work",
};

/** Advice for a process that ran out of descriptors. */
export const DESCRIPTOR_LIMIT_ADVICE =
  "raise the open file limit: ulimit -n, or LimitNOFILE in systemd";

/** The name of a tracked condition. */
export type ConditionName = (typeof CONDITION_NAMES)[number];

/** A recurring condition ends when it has not occurred for this long. */
const QUIET_MS = 10_000;
/** An active condition is logged again at this interval. */
const REMIND_MS = 600_000;

interface Condition {
  readonly sinceMs: number;
  /** The most recently reported fields. They can change, for example the number of lost messages. */
  fields: LogFields;
  /** The number of occurrences of a recurring condition, or 0 for a continuous one. */
  times: number;
  lastMs: number;
  loggedMs: number;
}

/** The set of currently active conditions. */
export class Conditions {
  readonly #logger: Logger;
  readonly #monotonicMs: () => number;
  readonly #active = new Map<ConditionName, Condition>();

  constructor(logger: Logger, monotonicMs: () => number) {
    this.#logger = logger;
    this.#monotonicMs = monotonicMs;
  }

  /** The active conditions, in the order in which they began. */
  get names(): readonly ConditionName[] {
    return [...this.#active.keys()];
  }

  /** Returns the latest fields of a condition. `kqueuey doctor` shows `why`, `advice`, and `queues` or `groups`. */
  fieldsOf(name: ConditionName): LogFields {
    return this.#active.get(name)?.fields ?? {};
  }

  /** Sets whether a continuous condition is active. A change of its `advice` field is logged as a new beginning. */
  set(name: ConditionName, isActive: boolean, fields: LogFields = {}): void {
    const known = this.#active.get(name);
    if (!isActive) {
      if (known !== undefined) this.#end(name, known);
    } else if (known === undefined || known.fields["advice"] !== fields["advice"]) {
      this.#begin(name, fields, 0);
    } else known.fields = fields;
  }

  /** Records one occurrence of a recurring condition. */
  record(name: ConditionName, fields: LogFields = {}): void {
    const known = this.#active.get(name);
    if (known === undefined) {
      this.#begin(name, fields, 1);
      return;
    }
    known.times += 1;
    known.lastMs = this.#monotonicMs();
  }

  /**
   * Ends recurring conditions that have stopped occurring, and logs reminders for the other conditions. Call it about
   * once a second.
   */
  tick(): void {
    const nowMs = this.#monotonicMs();
    for (const [name, condition] of this.#active) {
      if (condition.times > 0 && nowMs - condition.lastMs >= QUIET_MS) this.#end(name, condition);
      else if (nowMs - condition.loggedMs >= REMIND_MS) {
        condition.loggedMs = nowMs;
        this.#logger.warn(name, this.#summary(condition));
      }
    }
  }

  #begin(name: ConditionName, fields: LogFields, times: number): void {
    const nowMs = this.#monotonicMs();
    this.#active.set(name, { sinceMs: nowMs, fields, times, lastMs: nowMs, loggedMs: nowMs });
    this.#logger.warn(name, fields);
  }

  #end(name: ConditionName, condition: Condition): void {
    this.#active.delete(name);
    this.#logger.info(`${name}.over`, this.#summary(condition));
  }

  #summary({ sinceMs, times, fields }: Condition): LogFields {
    const lastedMs = Math.round(this.#monotonicMs() - sinceMs);
    return { ...fields, lastedMs, ...(times === 0 ? {} : { times }) };
  }
}
