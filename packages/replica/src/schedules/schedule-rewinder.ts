/**
 * Finds the schedules that were planned by a wall clock that was far ahead, and proposes to resume them at the present
 * time. They would otherwise send nothing until that time has really come. It reviews all schedules when the leadership
 * begins, when the clock is set back and after a handover.
 */
import { ByteWriter, type MonotonicMs } from "@kqueuey/base";
import type { QueueMachine, ScheduleView } from "@kqueuey/queue";
import { encodeFireSchedule, NO_REQUEST_ID } from "@kqueuey/queue";
import { BATCH_SCHEDULES_MAX, type ScheduleRunnerDeps } from "./schedule-runner.ts";
import type { TickSource } from "./tick-source.ts";

/** The smallest setback of the clock that starts a review. */
const SETBACK_MS_MIN = 1_000;
/** The bounds of the pause between two reviews. Within them, it is 1 ms for each schedule that was ahead. */
const PAUSE_MS_MIN = 200;
const PAUSE_MS_MAX = 5_000;

/** The collaborators of {@link ScheduleRewinder}. */
export interface ScheduleRewinderDeps extends Pick<ScheduleRunnerDeps, "isSuspended" | "propose"> {
  readonly ticks: Pick<TickSource, "hasBudget" | "rewind" | "reportAhead" | "crc32">;
  machine(): Pick<QueueMachine, "jobs">;
}

type ScheduleName = Pick<ScheduleView, "queueId" | "name">;

/** The rewinder of one period of leadership. */
export class ScheduleRewinder {
  readonly #deps: ScheduleRewinderDeps;
  /** The rest of the review that is in progress. */
  #review: Iterator<ScheduleName, undefined> | undefined;
  /** The schedules that the last review found. The next one checks that they have been rewound. */
  #ahead: ScheduleName[] = [];
  /** The highest reading of the clock since the last full review began. That of earlier leaders is unknown. */
  #highestWallMs = Number.POSITIVE_INFINITY;
  #awaitedGroups = 0;
  #reviewAtMs = 0;
  #proposals = 0;

  constructor(deps: ScheduleRewinderDeps) {
    this.#deps = deps;
  }

  /** Starts a review if one is due. No step may be in flight, because it could follow the clock's earlier time. */
  start(nowMs: MonotonicMs, wallMs: number): void {
    if (this.#review !== undefined || this.#proposals > 0 || nowMs < this.#reviewAtMs) return;
    const { registry } = this.#deps.machine().jobs;
    const isSetBack = wallMs <= this.#highestWallMs - SETBACK_MS_MIN;
    if (isSetBack || registry.awaitedGroups.length !== this.#awaitedGroups) {
      this.#highestWallMs = wallMs;
      this.#awaitedGroups = registry.awaitedGroups.length;
      this.#review = registry.names();
    } else if (this.#ahead.length > 0) this.#review = this.#ahead.values();
    else return;
    this.#ahead = [];
  }

  /** Continues the review with what the due schedules have left of this engine run's budget. */
  run(nowMs: MonotonicMs, wallMs: number): void {
    const deps = this.#deps;
    this.#highestWallMs = Math.max(this.#highestWallMs, wallMs);
    if (this.#review === undefined || deps.isSuspended()) return;
    while (this.#proposals < BATCH_SCHEDULES_MAX && deps.ticks.hasBudget()) {
      const { value } = this.#review.next();
      if (value === undefined) {
        this.#review = undefined;
        this.#reviewAtMs =
          nowMs + Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS_MIN, this.#ahead.length));
        return;
      }
      this.#check(value, Math.floor(wallMs));
    }
  }

  #check({ queueId, name }: ScheduleName, nowMs: number): void {
    const { ticks } = this.#deps;
    const { jobs } = this.#deps.machine();
    const schedule = jobs.schedule(queueId, name);
    const nextMs = schedule && ticks.rewind(schedule, nowMs);
    if (schedule === undefined || nextMs === undefined) return;
    if (this.#ahead.push({ queueId, name }) === 1) ticks.reportAhead(schedule, nowMs);
    // The result of a pending tick decides which tick was sent last.
    if (jobs.registry.pendingTick(queueId, name) !== undefined) return;
    const { version, nextTickMs: tickMs, definition } = schedule;
    const tick = { mode: "rewind", name, version, tickMs, nextMs } as const;
    const writer = new ByteWriter();
    encodeFireSchedule(
      writer,
      { requestId: NO_REQUEST_ID, queueId, message: definition.message, nowMs, ...tick },
      ticks.crc32,
    );
    const ended = (): void => {
      this.#proposals -= 1;
    };
    this.#proposals += 1;
    this.#deps.propose(writer.take(), 1, { settled: ended, lost: ended });
  }
}
