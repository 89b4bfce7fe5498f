/**
 * The reference implementation of the schedule registry in group 0. It knows neither calendars nor routes:
 * `schedule-ticks` checks the ticks that leaders propose, and compares each run with what the partitions did.
 */

import type { MessageId } from "../../history/event.ts";
import { messageIdOf } from "../../workload/response.ts";
import type { AuditedCommand } from "../entry-reader.ts";
import { type AuditedOutcome, done, jobOutcome, rejected } from "../outcome.ts";
import type { ScheduleDefinition, Tick } from "./schedule-commands.ts";

type Command = Extract<AuditedCommand, { readonly kind: "schedule" }>;
type Step<Name> = Extract<Command, { readonly step: Name }>;
type ManualRunListener = (command: Command, outcome: AuditedOutcome, index: number) => void;

/** The state of a schedule. */
export interface Schedule {
  readonly queueId: number;
  readonly definition: ScheduleDefinition;
  /** The index of the entry that created it. */
  readonly createdAt: number;
  readonly version: number;
  readonly isPaused: boolean;
  /** In wall-clock ms, or 0 until the leader has planned the schedule. */
  readonly nextTickMs: number;
  /** The messages of the schedule that may still be in the queue, oldest first. */
  readonly sent: readonly MessageId[];
}

/** A tick or a manual run that group 0 has accepted. */
export interface Run extends Tick, Pick<Schedule, "definition" | "createdAt"> {
  readonly command: Command;
  /** Names the schedule and its queue. */
  readonly key: string;
  readonly index: number;
  /** The leader's wall clock in the entry. */
  readonly wallMs: number;
  /** The messages that the run must not overlap. */
  readonly previous: readonly MessageId[];
  /** The result that group 0 has logged for each number of the run, in the form of `RunDecision.result`. */
  readonly results: Map<number, MessageId>;
  /** Whether the leader has had a reason to withdraw the run. */
  mayBeWithdrawn: boolean;
}

/** A schedule remembers its oldest message and its newest ones, up to this number. */
const SENT_MAX = 8;
/** Like a rejection, the outcome of a pending run is not remembered for retries. No client ever sees it. */
const PENDING = rejected("pending");

/** Executes the commands of schedules. The workload never deletes a queue that has schedules. */
export class ScheduleRules {
  /** By `Run.key`. */
  readonly schedules: Map<string, Schedule> = new Map();
  readonly runs: Run[] = [];
  /** By their current numbers. */
  readonly pending: Map<number, Run> = new Map();
  /** The partition to which each number was offered. The auditors of all groups add to that of group 0. */
  readonly offeredTo: Map<number, number> = new Map();
  readonly #manualRunSent: ManualRunListener;
  #lastNumber = 0;

  constructor(manualRunSent: ManualRunListener) {
    this.#manualRunSent = manualRunSent;
  }

  /** `wallMs` is the leader's wall clock in the entry. */
  execute(command: Command, index: number, wallMs: number): AuditedOutcome {
    switch (command.step) {
      case "putSchedule":
        return this.#put(command, index);
      case "changeSchedule":
        return this.#change(command, index);
      case "fireSchedule":
        return this.#fire(command, index, wallMs);
      case "settleRuns":
        for (const each of command.results) this.#settle(each, index);
        return done(true);
      case "handover":
        return done(true);
    }
  }

  /** Returns the pending runs of a schedule. */
  pendingOf(key: string): Run[] {
    return [...this.pending.values()].filter((run) => run.key === key);
  }

  #put(command: Step<"putSchedule">, index: number): AuditedOutcome {
    const { queueId, onlyIfMissing, definition } = command;
    const known = this.schedules.get(keyOf(command));
    if (known !== undefined && (onlyIfMissing || known.definition.encoded === definition.encoded))
      return jobOutcome("unchanged");
    const keepsTick = known !== undefined && hasSameTiming(known.definition, definition);
    const nextTickMs = keepsTick ? known.nextTickMs : 0;
    const before = known ?? { queueId, createdAt: index, isPaused: false, sent: [] };
    this.schedules.set(keyOf(command), { ...before, definition, nextTickMs, version: index });
    return jobOutcome(known === undefined ? "created" : "updated");
  }

  #change(command: Step<"changeSchedule">, index: number): AuditedOutcome {
    const key = keyOf(command);
    const known = this.schedules.get(key);
    if (known === undefined) return jobOutcome("gone");
    const isPaused = command.action === "pause";
    if (command.action === "delete") this.schedules.delete(key);
    else if (known.isPaused === isPaused) return jobOutcome("unchanged");
    else this.schedules.set(key, { ...known, isPaused, nextTickMs: 0, version: index });
    for (const run of this.pendingOf(key)) run.mayBeWithdrawn ||= run.mode !== "manual";
    return jobOutcome("updated");
  }

  #fire(command: Step<"fireSchedule">, index: number, wallMs: number): AuditedOutcome {
    const { requestKey, mode, tickMs } = command;
    const key = keyOf(command);
    const pending = this.pendingOf(key);
    if (requestKey !== undefined && pending.some((run) => run.command.requestKey === requestKey))
      return PENDING;
    const known = this.schedules.get(key);
    if (known === undefined) return jobOutcome("gone");
    const isManual = mode === "manual";
    const isFree = !known.isPaused && pending.every((run) => run.mode === "manual");
    if (command.version !== known.version || !(isManual || (isFree && tickMs === known.nextTickMs)))
      return rejected("not-as-expected");
    if (!isManual) this.schedules.set(key, { ...known, nextTickMs: command.nextMs });
    if (tickMs === 0 || mode === "rewind") return jobOutcome("skipped");
    const { definition, createdAt, sent } = known;
    const avoidsOverlap = !isManual && definition.skipsOverlap;
    const run: Run = {
      ...command,
      command,
      key,
      index,
      wallMs,
      definition,
      createdAt,
      previous: avoidsOverlap ? sent : [],
      results: new Map(),
      mayBeWithdrawn: mode === "advance" || (avoidsOverlap && pending.length > 0),
    };
    this.runs.push(run);
    this.#enqueue(run);
    return PENDING;
  }

  #enqueue(run: Run): void {
    this.#lastNumber += 1;
    this.pending.set(this.#lastNumber, run);
  }

  #settle({ number, result }: Step<"settleRuns">["results"][number], index: number): void {
    const run = this.pending.get(number);
    if (run === undefined) return;
    this.pending.delete(number);
    if (typeof result === "string") {
      run.results.set(number, result);
      if (result === "moved") this.#enqueue(run);
      return;
    }
    const lastSent = messageIdOf(this.offeredTo.get(number) ?? 0, result);
    run.results.set(number, lastSent);
    const known = this.schedules.get(run.key);
    if (known !== undefined) {
      const left = known.sent.filter(
        (id) => known.definition.skipsOverlap && !run.previous.includes(id),
      );
      const sent = [...left, lastSent];
      if (sent.length > SENT_MAX) sent.splice(1, 1);
      this.schedules.set(run.key, { ...known, sent });
    }
    if (run.mode === "manual")
      this.#manualRunSent(run.command, jobOutcome("sent", [lastSent]), index);
  }
}

function keyOf({ name, queueId }: { readonly name: string; readonly queueId: number }): string {
  return `${name} in queue ${queueId}`;
}

function hasSameTiming(a: ScheduleDefinition, b: ScheduleDefinition): boolean {
  return a.cron === b.cron && a.everyMs === b.everyMs && a.timeZone === b.timeZone;
}
