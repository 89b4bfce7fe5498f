/**
 * Runs the node's engine (its Raft replicas and their storage) from Node's event loop. All events of one loop iteration
 * (peer frames, disk completions, requests, timer ticks) are handled in a single engine run, so a burst of requests
 * becomes one Raft log entry and one disk write.
 */
import type { Clock } from "@kqueuey/base";
import { threadTime } from "../host/thread-time.ts";

/**
 * How often the thread's CPU time is sampled as a baseline for measuring long iterations. Sampling on every tick would
 * add about 8 % to idle CPU use.
 */
const CPU_SAMPLE_INTERVAL_MS = 50;
/** The minimum number of runs between two samples. The runs of an idle node add little to the baseline's error. */
const CPU_SAMPLE_RUNS = 16;
/** The timer is postponed by at least this much or not at all. A busy node would otherwise move it in every run. */
const POSTPONEMENT_MS_MIN = 20;
/** Node's timers can fire this much too early, when the engine would find nothing due. */
const TIMER_PRECISION_MS = 1;
/** Iterations shorter than this are not recorded. */
const ITERATION_MIN_MS = 2;
/** Minimum window over which the longest iteration is tracked. */
const ITERATION_WINDOW_MS = 60_000;

/** How long one engine iteration blocked the event loop. */
export interface LongestIteration {
  readonly wallMs: number;
  /** Upper bound on this thread's CPU time during the iteration. The rest was spent waiting for a processor. */
  readonly cpuMs: number;
}

const NO_ITERATION: LongestIteration = { wallMs: 0, cpuMs: 0 };

/** The engine, as the driver sees it. */
export interface Driven {
  /** Processes all pending events at the given monotonic and wall-clock times. */
  run(now: ReturnType<Clock["monotonicMs"]>, wall: ReturnType<Clock["nowMs"]>): void;
  /** Returns how long after the last run the next one is due, unless the engine is woken earlier. */
  sleepMs(): number;
}

/** Schedules engine runs and measures how long they take and how late the event loop is. */
export class Driver {
  readonly #clock: Clock;
  readonly #onCrash: (error: unknown) => void;
  #driven: Driven | undefined;
  #timer: NodeJS.Timeout | undefined;
  #scheduled = false;
  #stopped = false;
  /** When the timer is due, or infinity while it is not set. */
  #dueMs = Number.POSITIVE_INFINITY;
  #longestDelayMs = 0;
  /** The longest iterations of the current and the previous window. */
  #longest: LongestIteration = NO_ITERATION;
  #previousLongest: LongestIteration = NO_ITERATION;
  #windowEndsMs = 0;
  readonly #threadTime: () => number = threadTime();
  #threadMsBefore = 0;
  #nextCpuSampleMs = 0;
  #runsUntilCpuSample = 0;

  /** `onCrash` is called if the engine throws. That means a failed assertion, so the engine is never run again. */
  constructor(clock: Clock, onCrash: (error: unknown) => void) {
    this.#clock = clock;
    this.#onCrash = onCrash;
  }

  start(driven: Driven): void {
    this.#driven = driven;
    this.wake();
  }

  /** Schedules an engine run for the end of the current event-loop iteration. */
  readonly wake = (): void => {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    setImmediate(this.#run);
  };

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  /** Returns the longest event-loop delay in ms since the previous call, measured as the lateness of a tick. */
  takeLoopDelayMs(): number {
    const longest = this.#longestDelayMs;
    this.#longestDelayMs = 0;
    return longest;
  }

  /** Makes sure that the timer fires when `sleepMs` have passed since the run that began at `beganMs`. */
  #setTimer(beganMs: number, sleepMs: number): void {
    const dueMs = beganMs + sleepMs;
    const isEarlier = dueMs <= this.#dueMs - TIMER_PRECISION_MS;
    const isPostponed = dueMs >= this.#dueMs + POSTPONEMENT_MS_MIN;
    if (this.#stopped || !(isEarlier || isPostponed)) return;
    clearTimeout(this.#timer);
    this.#dueMs = dueMs;
    const leftMs = Math.max(0, dueMs - this.#clock.monotonicMs());
    this.#timer = setTimeout(this.#onTimer, Math.ceil(leftMs) + TIMER_PRECISION_MS);
  }

  readonly #onTimer = (): void => {
    // The run must count as a tick even if the timer was early, or no new timer would be set.
    this.#dueMs = Math.min(this.#dueMs, this.#clock.monotonicMs());
    this.wake();
  };

  /** Records how late a tick is. A tick is the first run at or after the timer's deadline. */
  #onTick(nowMs: number): void {
    this.#longestDelayMs = Math.max(this.#longestDelayMs, nowMs - this.#dueMs);
    this.#dueMs = Number.POSITIVE_INFINITY;
  }

  #sampleCpuTime(nowMs: number): void {
    this.#runsUntilCpuSample -= 1;
    if (this.#runsUntilCpuSample > 0 || nowMs < this.#nextCpuSampleMs) return;
    this.#runsUntilCpuSample = CPU_SAMPLE_RUNS;
    this.#threadMsBefore = this.#threadTime();
    this.#nextCpuSampleMs = nowMs + CPU_SAMPLE_INTERVAL_MS;
  }

  /** The longest engine iteration of the last one to two minutes. */
  get longestIteration(): LongestIteration {
    this.#advanceWindow(this.#clock.monotonicMs());
    return {
      wallMs: Math.max(this.#longest.wallMs, this.#previousLongest.wallMs),
      cpuMs: Math.max(this.#longest.cpuMs, this.#previousLongest.cpuMs),
    };
  }

  readonly #run = (): void => {
    this.#scheduled = false;
    if (this.#stopped || this.#driven === undefined) return;
    const beganMs = this.#clock.monotonicMs();
    if (beganMs >= this.#dueMs) this.#onTick(beganMs);
    this.#sampleCpuTime(beganMs);
    try {
      this.#driven.run(beganMs, this.#clock.nowMs());
      this.#measure(beganMs);
      this.#setTimer(beganMs, this.#driven.sleepMs());
    } catch (error) {
      this.stop();
      this.#onCrash(error);
    }
  };

  /** An idle node may have no long iteration for hours, so a reader advances the window too. */
  #advanceWindow(nowMs: number): void {
    if (nowMs < this.#windowEndsMs) return;
    const isAdjacent = nowMs < this.#windowEndsMs + ITERATION_WINDOW_MS;
    this.#previousLongest = isAdjacent ? this.#longest : NO_ITERATION;
    this.#longest = NO_ITERATION;
    this.#windowEndsMs = (isAdjacent ? this.#windowEndsMs : nowMs) + ITERATION_WINDOW_MS;
  }

  #measure(beganMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    const wallMs = nowMs - beganMs;
    if (wallMs < ITERATION_MIN_MS) return;
    this.#advanceWindow(nowMs);
    // CPU time is sampled only periodically and after long iterations, because most iterations are short and frequent.
    const cpuMs = Math.min(wallMs, this.#threadTime() - this.#threadMsBefore);
    if (wallMs <= this.#longest.wallMs && cpuMs <= this.#longest.cpuMs) return;
    this.#longest = {
      wallMs: Math.max(wallMs, this.#longest.wallMs),
      cpuMs: Math.max(cpuMs, this.#longest.cpuMs),
    };
  }
}
