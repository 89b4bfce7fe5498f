/**
 * Moves a group's schedules from feature level 5 to the registry in group 0, one batch at a time. The group drops a
 * batch only after group 0 has committed it, and finally reports that it has none left. The schedules no longer change
 * at level 6, so even a deposed leader sends correct copies.
 */
import { ByteWriter, type GroupId, type MonotonicMs } from "@kqueuey/base";
import { encodeAdoptSchedules, encodeDropSchedules, type QueueMachine } from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import type { LeaderContext } from "../proposals/leader-context.ts";

/** The pause after a failure, and after the final report until this node's copy of group 0 shows it. */
const HANDOVER_RETRY_MS = 100;
/** The feature level from which group 0 stores the schedules. */
const REGISTRY_LEVEL = 6;

/** The collaborators of {@link ScheduleHandover}. */
export interface ScheduleHandoverDeps extends LeaderContext {
  readonly group: GroupId;
  /** Returns this node's copy of group 0, which may be stale. */
  metadata(): QueueMachine | undefined;
}

/** The handover of one period of leadership. */
export class ScheduleHandover {
  readonly #deps: ScheduleHandoverDeps;
  /** When the next batch may begin. It is infinite while a batch is in progress. */
  #dueMs = 0;
  #nowMs = 0;

  constructor(deps: ScheduleHandoverDeps) {
    this.#deps = deps;
  }

  /** Begins the next batch if one is due. */
  run(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    const deps = this.#deps;
    const { level, jobs } = deps.machine();
    if (nowMs < this.#dueMs || level < REGISTRY_LEVEL) return;
    const isAwaited = deps.metadata()?.jobs.registry.awaitedGroups.includes(deps.group) === true;
    if (isAwaited || jobs.registry.hasLocalSchedules) this.#sendBatch();
  }

  #sendBatch(): void {
    const deps = this.#deps;
    const schedules = deps.machine().jobs.registry.localSchedules();
    const pause = (): void => this.#continueAfter(HANDOVER_RETRY_MS);
    const onReply = (reply: EngineReply): void => {
      const isAdopted = reply.kind === "outcome" && reply.outcome.kind === "done";
      if (!isAdopted || schedules.length === 0) {
        pause();
        return;
      }
      const drop = new ByteWriter();
      encodeDropSchedules(drop, schedules);
      const settled = (): void => this.#continueAfter(0);
      deps.propose(drop.take(), schedules.length, { settled, lost: pause });
    };
    const writer = new ByteWriter();
    encodeAdoptSchedules(writer, deps.group, schedules);
    this.#dueMs = Number.POSITIVE_INFINITY;
    const request: EngineRequest = { kind: "command", command: writer.take() };
    deps.call(METADATA_GROUP, request, onReply);
  }

  #continueAfter(pauseMs: number): void {
    this.#dueMs = this.#nowMs + pauseMs;
  }
}
