/** Assembles what a leader does for schedules. See docs/internals/schedules.md. */
import type { GroupId, MonotonicMs, NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { LeaderContext } from "../proposals/leader-context.ts";
import type { LeaderTask } from "../proposals/leader-task.ts";
import { RunDispatcher } from "./run-dispatcher.ts";
import { ScheduleHandover } from "./schedule-handover.ts";
import { ScheduleReplies } from "./schedule-replies.ts";
import { ScheduleRewinder } from "./schedule-rewinder.ts";
import { ScheduleRunner, type ScheduleRunnerDeps } from "./schedule-runner.ts";
import type { TickSource } from "./tick-source.ts";

/** The collaborators of {@link ScheduleTasks}. */
export interface ScheduleTasksDeps extends LeaderContext, Pick<ScheduleRunnerDeps, "isSuspended"> {
  readonly group: GroupId;
  readonly node: { readonly ticks: TickSource; metadata(): QueueMachine | undefined };
}

/** The tasks of one period of leadership. */
export class ScheduleTasks implements LeaderTask {
  readonly replies: ScheduleReplies;
  readonly #runner: ScheduleRunner;
  readonly #rewinder: ScheduleRewinder;
  readonly #dispatcher: RunDispatcher;
  readonly #handover: ScheduleHandover;

  constructor(deps: ScheduleTasksDeps) {
    const { node } = deps;
    this.replies = new ScheduleReplies(() => deps.machine());
    this.#runner = new ScheduleRunner({ ticks: node.ticks, ...deps });
    this.#rewinder = new ScheduleRewinder({ ticks: node.ticks, ...deps });
    this.#dispatcher = new RunDispatcher(deps, this.replies);
    this.#handover = new ScheduleHandover({ metadata: () => node.metadata(), ...deps });
  }

  /** Begins the work that is due. */
  run(nowMs: MonotonicMs, wallMs: number): void {
    if (this.#runner.isIdle) this.#rewinder.start(nowMs, wallMs);
    this.#runner.run(nowMs, wallMs);
    this.#rewinder.run(nowMs, wallMs);
    this.#dispatcher.run(nowMs, wallMs);
    this.#handover.run(nowMs);
    this.replies.run(nowMs);
  }

  /** Redirects the waiting callers to `leader` after a step-down. */
  stop(leader: NodeId | 0): void {
    this.replies.loseAll(leader);
  }
}
