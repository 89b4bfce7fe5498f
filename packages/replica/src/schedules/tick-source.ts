/**
 * The calendar of a node, and the budget that all its schedule runners share. The budget is renewed for every engine
 * run, so the length of a run depends neither on the number of due schedules nor on the number of groups.
 */
import type { Crc32 } from "@kqueuey/base";
import type { ScheduleView } from "@kqueuey/queue";
import type { Calendar } from "../api/ports.ts";
import { isRetryTime, rewoundTick, type ScheduleStep, stepOf } from "./ticks.ts";

/** The calendar calls per run. One takes up to 2 ms. The last schedule may add three more. */
export const CALENDAR_CALLS_MAX = 4;
/** The commands per run. */
export const RUN_COMMANDS_MAX = 64;
/** The bytes of definitions whose messages one run encodes. The last schedule may exceed it. */
const RUN_BYTES_MAX = 256 * 1_024;
/** A failing calendar is logged at most this often. */
const WARN_EVERY_MS = 60_000;

/** The collaborators of {@link TickSource}. */
export interface TickSourceDeps {
  readonly calendar: Calendar;
  readonly crc32: Crc32;
  log(level: "warn", event: string, fields: Readonly<Record<string, string>>): void;
  /** Asks for another engine run. */
  wake(): void;
}

/** Computes the steps of due schedules within the budget of one engine run. */
export class TickSource {
  readonly crc32: Crc32;
  readonly #deps: TickSourceDeps;
  /** The calendar's results in this run. Schedules that are due together often have the same expression. */
  readonly #results = new Map<string, number | undefined>();
  #commands = 0;
  #bytes = 0;
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(deps: TickSourceDeps) {
    this.#deps = deps;
    this.crc32 = deps.crc32;
  }

  /** Renews the budget. */
  beginRun(): void {
    if (this.#commands === 0) return;
    this.#results.clear();
    this.#commands = 0;
    this.#bytes = 0;
  }

  /** Returns true if this run may compute another step. Otherwise it asks for the next run. */
  hasBudget(): boolean {
    const hasBudget =
      this.#results.size < CALENDAR_CALLS_MAX &&
      this.#commands < RUN_COMMANDS_MAX &&
      this.#bytes < RUN_BYTES_MAX;
    if (!hasBudget) this.#deps.wake();
    return hasBudget;
  }

  /** Returns the next step of a due schedule, and charges it to the budget. */
  step(schedule: ScheduleView, wallMs: number): ScheduleStep {
    const { cron, timeZone } = schedule.definition;
    const step = stepOf(schedule, wallMs, (afterMs) => this.#next(cron, timeZone, afterMs));
    this.#commands += 1;
    if (step.mode === "send") this.#bytes += schedule.encodedDefinition.length;
    const hasFailed = isRetryTime(schedule.definition, step.nextMs);
    if (hasFailed && Math.abs(wallMs - this.#warnedAtMs) >= WARN_EVERY_MS) {
      this.#warnedAtMs = wallMs;
      this.#deps.log("warn", "schedule.calendar_failed", {
        schedule: schedule.name,
        cron,
        timeZone,
        what: "this node cannot compute the next run and tries again every minute: update its time zone data",
      });
    }
    return step;
  }

  /** Returns the tick at which a schedule that is ahead of the clock resumes, and charges the check to the budget. */
  rewind(schedule: ScheduleView, wallMs: number): number | undefined {
    const { cron, timeZone } = schedule.definition;
    this.#commands += 1;
    return rewoundTick(schedule, wallMs, (afterMs) => this.#next(cron, timeZone, afterMs));
  }

  /** Reports a schedule that is ahead of the clock. The server turns the event into a condition. */
  reportAhead({ name, nextTickMs }: ScheduleView, wallMs: number): void {
    this.#deps.log("warn", "schedules.ahead", {
      schedule: name,
      nextRunInMs: String(nextTickMs - wallMs),
    });
  }

  #next(cron: string, timeZone: string, afterMs: number): number | undefined {
    const key = `${afterMs}\0${timeZone}\0${cron}`;
    if (!this.#results.has(key)) this.#results.set(key, this.#ask(cron, timeZone, afterMs));
    return this.#results.get(key);
  }

  /** A calendar that throws must not stop the node, because the same schedule would then stop the next leader too. */
  #ask(cron: string, timeZone: string, afterMs: number): number | undefined {
    try {
      return this.#deps.calendar.next(cron, timeZone, afterMs);
    } catch {
      return undefined;
    }
  }
}
