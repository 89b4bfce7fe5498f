/**
 * Reports the effects of wrong clocks. It logs the outages that each Raft group has counted, the messages that expired
 * in them, and the steps of the leader's wall clock. A step changes no deadline, so the condition `clock.offset` lasts
 * while messages have deadlines that were set before it.
 *
 * A restart applies old entries again. Their steps start no report, because a replayed step may only undo one that
 * precedes the checkpoint. They still count toward the offset after a new step, which may in turn undo them.
 */
import type { ClockStep, DeadlineSurvey, ShiftedDeadlines } from "@kqueuey/queue";
import type { Replica } from "@kqueuey/replica";
import { formatDuration } from "../broker/messages/durations.ts";
import type { Conditions } from "./conditions.ts";
import type { Logger } from "./log.ts";
import { listNames } from "./name-list.ts";

/** The number of messages that one check visits in one replica. */
const VISITS_PER_CHECK = 50_000;
/** Beyond this number, the oldest step is merged into the next one. */
const STEPS_MAX = 16;
const OUTAGE_ADVICE = "if the cluster was not down for this long, a clock is wrong";
const OFFSET_ADVICE =
  "if a clock is still wrong, correct it; otherwise review the due times with kqueuey message peek QUEUE --state all, and send urgent messages again";

/** The steps that may still affect the deadlines of one replica. */
interface Shift {
  readonly steps: readonly ClockStep[];
  survey?: DeadlineSurvey | undefined;
  /** The result of the last complete survey. */
  found: ShiftedDeadlines | undefined;
}

/** Evaluates the clock journals of a node's replicas. */
export class ClockMonitor {
  readonly #logger: Pick<Logger, "warn">;
  readonly #conditions: Pick<Conditions, "set">;
  readonly #shifts = new WeakMap<Replica, Shift>();

  constructor(logger: Pick<Logger, "warn">, conditions: Pick<Conditions, "set">) {
    this.#logger = logger;
    this.#conditions = conditions;
  }

  /** Logs the new events, and updates the condition. Call it about once a second. */
  check(replicas: Iterable<Replica>): void {
    const found = [...replicas].flatMap((replica) => {
      this.#takeEvents(replica);
      return this.#continueSurvey(replica) ?? [];
    });
    if (found.length === 0) {
      this.#conditions.set("clock.offset", false);
      return;
    }
    const queues = listNames(found.flatMap((each) => [...each.queues]));
    const fields = { why: describeOffsets(found), queues, advice: OFFSET_ADVICE };
    this.#conditions.set("clock.offset", true, fields);
  }

  #takeEvents(replica: Replica): void {
    const { group, machine } = replica;
    const events = machine.takeClockEvents();
    if (events === undefined) return;
    for (const { countedMs, endedAtWallMs } of events.outages) {
      const endedAt = new Date(endedAtWallMs).toISOString();
      this.#logger.warn("outage.counted", { group, countedMs, endedAt, advice: OUTAGE_ADVICE });
    }
    for (const [queue, count] of events.expired)
      this.#logger.warn("outage.expired", { group, ...(queue !== "" && { queue }), count });
    for (const step of events.steps) {
      if (step.index > replica.recoveredIndex)
        this.#logger.warn("clock.diverged", { group, steppedMs: step.steppedMs });
      const { steps = [], found } = this.#shifts.get(replica) ?? {};
      this.#shifts.set(replica, { steps: limitSteps([...steps, step]), found });
    }
  }

  #continueSurvey(replica: Replica): ShiftedDeadlines | undefined {
    const shift = this.#shifts.get(replica);
    if (shift === undefined) return undefined;
    if (shift.steps.every(({ index }) => index <= replica.recoveredIndex)) return undefined;
    shift.survey ??= replica.machine.surveyDeadlines(shift.steps);
    let progress = shift.survey.next();
    for (let visits = 0; progress.done !== true; progress = shift.survey.next()) {
      visits += progress.value;
      if (visits >= VISITS_PER_CHECK) return shift.found;
    }
    shift.survey = undefined;
    shift.found = progress.value;
    if (shift.found.messages > 0) return shift.found;
    this.#shifts.delete(replica);
    return undefined;
  }
}

function limitSteps(steps: readonly ClockStep[]): readonly ClockStep[] {
  const [oldest, next, ...others] = steps;
  if (steps.length <= STEPS_MAX || oldest === undefined || next === undefined) return steps;
  return [{ ...next, steppedMs: oldest.steppedMs + next.steppedMs }, ...others];
}

function describeOffsets(found: readonly ShiftedDeadlines[]): string {
  const count = found.reduce((sum, { messages }) => sum + messages, 0);
  const offsets = (["late", "early"] as const).flatMap((direction) => {
    const ms = Math.max(...found.map((each) => each[`${direction}Ms`]));
    return ms > 0 ? `${formatDuration(Math.round(ms / 60_000) * 60_000)} ${direction}` : [];
  });
  const messages = count === 1 ? "1 message" : `${count} messages`;
  return `the delay or time to live of ${messages} ends up to ${offsets.join(" or ")}`;
}
