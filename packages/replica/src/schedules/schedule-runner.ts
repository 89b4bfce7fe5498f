/**
 * Proposes the ticks of a group's schedules at its leader, one batch at a time. The state machine accepts a tick only
 * if it is the stored one, so the runner keeps nothing that the next leader needs. See docs/internals/schedules.md.
 */
import { ByteWriter, type MonotonicMs } from "@kqueuey/base";
import {
  encodeFireSchedule,
  NO_REQUEST_ID,
  type QueueMachine,
  type ScheduleView,
} from "@kqueuey/queue";
import type { LeaderContext } from "../proposals/leader-context.ts";
import type { TickSource } from "./tick-source.ts";

/** The number of due schedules that are read at once. The next batch is read when all their commands have ended. */
export const BATCH_SCHEDULES_MAX = 256;
/** The bytes of commands that are proposed but not applied. The last command may exceed it. */
export const PENDING_BYTES_MAX: number = 1024 * 1024;
/** The pause after a batch of which no command took effect. */
export const BATCH_RETRY_MS = 100;

/** The collaborators of {@link ScheduleRunner}. */
export interface ScheduleRunnerDeps extends Pick<LeaderContext, "propose"> {
  readonly ticks: Pick<TickSource, "hasBudget" | "step" | "crc32">;
  machine(): Pick<QueueMachine, "jobs">;
  /** Returns true while no tick may be proposed, because the disks are full or a backup holds the log. */
  isSuspended(): boolean;
}

/** The schedule runner of one period of leadership. */
export class ScheduleRunner {
  readonly #deps: ScheduleRunnerDeps;
  /** The rest of the batch, with the earliest schedule last. */
  #batch: ScheduleView[] = [];
  #pendingBytes = 0;
  #hasProgressed = false;
  #nextBatchMs = 0;

  constructor(deps: ScheduleRunnerDeps) {
    this.#deps = deps;
  }

  /** Whether every step that was proposed has ended. */
  get isIdle(): boolean {
    return this.#pendingBytes === 0;
  }

  /** Proposes the steps that are due. The leader calls it after applying entries, and at least once per tick. */
  run(nowMs: MonotonicMs, wallMs: number): void {
    const deps = this.#deps;
    if (this.#batch.length === 0 && wallMs < deps.machine().jobs.nextTickMs) return;
    if (deps.isSuspended()) return;
    const wholeMs = Math.floor(wallMs);
    if (this.#batch.length === 0) this.#readBatch(nowMs, wholeMs);
    while (this.#batch.length > 0 && this.#pendingBytes < PENDING_BYTES_MAX) {
      if (!deps.ticks.hasBudget()) return;
      const schedule = this.#batch.pop();
      // The wall clock may have been set back since the batch was read.
      if (schedule !== undefined && schedule.nextTickMs <= wholeMs)
        this.#propose(schedule, wholeMs);
    }
  }

  #readBatch(nowMs: MonotonicMs, wallMs: number): void {
    if (this.#pendingBytes > 0 || (!this.#hasProgressed && nowMs < this.#nextBatchMs)) return;
    if (!this.#deps.ticks.hasBudget()) return;
    this.#batch = this.#deps.machine().jobs.dueSchedules(wallMs, BATCH_SCHEDULES_MAX).toReversed();
    if (this.#batch.length === 0) return;
    this.#hasProgressed = false;
    this.#nextBatchMs = nowMs + BATCH_RETRY_MS;
  }

  #propose(schedule: ScheduleView, nowMs: number): void {
    const { ticks } = this.#deps;
    const { queueId, name, version, nextTickMs: tickMs, definition } = schedule;
    const { mode, nextMs } = ticks.step(schedule, nowMs);
    const { message } = definition;
    const writer = new ByteWriter();
    encodeFireSchedule(
      writer,
      { requestId: NO_REQUEST_ID, queueId, name, version, mode, tickMs, nextMs, message, nowMs },
      ticks.crc32,
    );
    const command = writer.take();
    const bytes = command.length;
    this.#pendingBytes += bytes;
    this.#deps.propose(command, 1, {
      settled: (outcome) => {
        this.#pendingBytes -= bytes;
        if (outcome.kind === "job") this.#hasProgressed = true;
      },
      lost: () => {
        this.#pendingBytes -= bytes;
      },
    });
  }
}
