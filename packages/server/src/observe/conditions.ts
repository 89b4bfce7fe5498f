/**
 * What is wrong with a node that goes on all the same: a full disk, clients that are turned away. Each is one line in
 * the log when it begins and one when it is over, however often it is met meanwhile, and a name that `/readyz` and
 * `kqueuey cluster status` show as long as it lasts. docs/operate/troubleshooting.md says what to do about each.
 */
import type { LogFields, Logger } from "./log.ts";

export const CONDITION_NAMES = [
  "accept.failed",
  "auth.open",
  "certificate.ends",
  "clock.set",
  "clock.wrong",
  "connections.refused",
  "descriptors.short",
  "disk.full",
  "disk.tight",
  "keys.sealed",
  "messages.lost",
  "peers.untrusted",
] as const;

/** One more, without lines: nobody would read them. The log itself tells how much was lost when it is over. */
export const LOG_BLOCKED = "log.blocked";

/** What goes with `disk.full`. */
export const DISK_FULL: LogFields = {
  advice:
    "free space or drain queues: sends are refused while no majority has room, receives and tombstones go on",
};

/** Advice for a process that ran out of descriptors. */
export const MORE_DESCRIPTORS =
  "let the process have more files: ulimit -n, LimitNOFILE of systemd";

/** Without lines here, too: the engine tells why, in its own time. */
export const UNREADY = "node.unready";

export type ConditionName = (typeof CONDITION_NAMES)[number];

/** What is met again and again is over when it was not met for so long. */
const QUIET_MS = 10_000;
/** What lasts is told again this often. */
const REMIND_MS = 600_000;

interface Condition {
  readonly sinceMs: number;
  /** As they were when it was last said to last: how many messages are lost may grow. */
  fields: LogFields;
  /** How often it was met; 0 for what simply lasts. */
  times: number;
  lastMs: number;
  toldMs: number;
}

export class Conditions {
  readonly #logger: Logger;
  readonly #monotonicMs: () => number;
  readonly #lasting = new Map<ConditionName, Condition>();

  constructor(logger: Logger, monotonicMs: () => number) {
    this.#logger = logger;
    this.#monotonicMs = monotonicMs;
  }

  /** Those that last, in the order of their beginning. */
  get names(): readonly ConditionName[] {
    return [...this.#lasting.keys()];
  }

  /** It is so, or not. Other advice than before is told like something new. */
  set(name: ConditionName, isSo: boolean, fields: LogFields = {}): void {
    const known = this.#lasting.get(name);
    if (!isSo) {
      if (known !== undefined) this.#end(name, known);
    } else if (known === undefined || known.fields["advice"] !== fields["advice"]) {
      this.#begin(name, fields, 0);
    } else known.fields = fields;
  }

  /** It happened once more. */
  meet(name: ConditionName, fields: LogFields = {}): void {
    const known = this.#lasting.get(name);
    if (known === undefined) {
      this.#begin(name, fields, 1);
      return;
    }
    known.times += 1;
    known.lastMs = this.#monotonicMs();
  }

  /** To be called about once a second. */
  tick(): void {
    const nowMs = this.#monotonicMs();
    for (const [name, condition] of this.#lasting) {
      if (condition.times > 0 && nowMs - condition.lastMs >= QUIET_MS) this.#end(name, condition);
      else if (nowMs - condition.toldMs >= REMIND_MS) {
        condition.toldMs = nowMs;
        this.#logger.warn(name, this.#account(condition));
      }
    }
  }

  #begin(name: ConditionName, fields: LogFields, times: number): void {
    const nowMs = this.#monotonicMs();
    this.#lasting.set(name, { sinceMs: nowMs, fields, times, lastMs: nowMs, toldMs: nowMs });
    this.#logger.warn(name, fields);
  }

  #end(name: ConditionName, condition: Condition): void {
    this.#lasting.delete(name);
    this.#logger.info(`${name}.over`, this.#account(condition));
  }

  #account({ sinceMs, times, fields }: Condition): LogFields {
    const lastedMs = Math.round(this.#monotonicMs() - sinceMs);
    return { ...fields, lastedMs, ...(times === 0 ? {} : { times }) };
  }
}
