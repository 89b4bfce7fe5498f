/**
 * Who did what: every administrative act and every refusal, as a line of the log and, where the configuration names a
 * queue, as a message of it. Never a body, never a secret. Whoever is refused again and again is one line in ten
 * seconds, so that no stranger fills the disk.
 */
import type { LogFields, Logger } from "../observe/log.ts";

export interface Act {
  /** An access key, or "anonymous". */
  readonly who: string;
  /** The address that the call came from. */
  readonly from: string | undefined;
  /** The call, such as `purgeQueue` or `POST /members`. */
  readonly what: string;
  /** The queue or the access key that it was about. */
  readonly on?: string | undefined;
  /** "done", or the code of the error. */
  readonly answer: string;
}

export type AuditRecord = Act & {
  readonly at: string;
  readonly node: number;
  readonly times?: number;
};

export interface AuditOptions {
  readonly node: number;
  readonly logger: Logger;
  readonly wallMs: () => number;
}

const QUIET_MS = 10_000;
/** Different refusals remembered; further ones wait for room. */
const REFUSALS_MAX = 1_000;
/** Characters kept of what a stranger asked for: paths and headers are his to make up. */
const WHAT_MAX = 200;

export class Audit {
  /** Keeps the records elsewhere, too. */
  keep: ((record: AuditRecord) => void) | undefined;
  readonly #options: AuditOptions;
  readonly #refusals = new Map<
    string,
    { readonly act: Act; readonly untilMs: number; times: number }
  >();

  constructor(options: AuditOptions) {
    this.#options = options;
  }

  /** Something was done, or tried by somebody who may. */
  acted(act: Act): void {
    this.#write("info", act);
  }

  refused(refusal: Act): void {
    const act = { ...refusal, what: refusal.what.slice(0, WHAT_MAX) };
    const nowMs = this.#options.wallMs();
    const name = JSON.stringify([act.who, act.from, act.what, act.on, act.answer]);
    const known = this.#refusals.get(name);
    if (known !== undefined && isQuiet(known, nowMs)) {
      known.times += 1;
      return;
    }
    this.tick();
    if (this.#refusals.size >= REFUSALS_MAX) return;
    this.#refusals.set(name, { act, untilMs: nowMs + QUIET_MS, times: 0 });
    this.#write("warn", act);
  }

  /** Tells what was repeated. To be called about once a second. */
  tick(): void {
    const nowMs = this.#options.wallMs();
    for (const [name, refusal] of this.#refusals) {
      if (isQuiet(refusal, nowMs)) continue;
      const { act, times } = refusal;
      this.#refusals.delete(name);
      if (times > 0) this.#write("warn", act, times);
    }
  }

  #write(level: "info" | "warn", act: Act, times?: number): void {
    const { node, logger, wallMs } = this.#options;
    const repeated = times === undefined ? {} : { times };
    const fields: LogFields = { ...act, ...repeated };
    logger[level](level === "info" ? "audit.act" : "audit.refused", fields);
    this.keep?.({ at: new Date(wallMs()).toISOString(), node, ...act, ...repeated });
  }
}

/** Whether it was told a moment ago; not when the clock was set back to before that, perhaps by years. */
function isQuiet({ untilMs }: { readonly untilMs: number }, nowMs: number): boolean {
  return nowMs < untilMs && nowMs >= untilMs - QUIET_MS;
}
