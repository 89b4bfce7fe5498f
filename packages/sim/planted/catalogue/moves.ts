/** Planted bugs in move tasks. */
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import {
  faultFree,
  PACE,
  withDeadLetterQueue,
  withFaults,
  withLoad,
  withRates,
  withSmallFiles,
} from "../tuning.ts";

/** Produces many dead letters and adds clients that start move tasks. */
function moving(plan: Plan): Plan {
  const busy = withDeadLetterQueue(withRates(faultFree(plan), { abandon: 4_000 }));
  return withLoad(busy, { movers: 2, otherPauseMs: 200 });
}

/** Like `moving`, with followers that repeatedly restart from small checkpoints. */
function restarting(plan: Plan): Plan {
  return withFaults(withSmallFiles(moving(plan)), PACE, (atMs) => [
    { kind: "crash", atMs, victim: "follower", power: false, effect: 0, durationMs: 50 },
  ]);
}

/** Produces many messages to move, with long periods without any request. */
function idle(plan: Plan): Plan {
  const load = { senders: 2, workers: 0, sendMax: 12, pauseMs: 15_000, otherPauseMs: 15_000 };
  return { ...withLoad(moving(plan), load), faultyMs: 40_000 };
}

/** The planted bugs in move tasks. */
export const MOVE_BUGS: readonly PlantedBug[] = [
  {
    name: "move-duplicates-a-message",
    promise: "a moved message is in exactly one queue at any time",
    patches: [
      {
        file: "queue/src/apply/moves/move.ts",
        find: '  relocate(core, { page, position }, target, { origin, firstReceived: 0, failure: "" });',
        replace:
          '  appendMovedMessage(core, target, { entry: page.entry(position), offset: page.offset(position), sizeClass: page.sizeClass(position) }, { origin, firstReceived: 0, failure: "" });\n  putReady(core, page, position);',
      },
      {
        file: "queue/src/apply/moves/move.ts",
        find: "import { originFor, relocate } from",
        replace: "import { appendMovedMessage, originFor, relocate } from",
      },
      {
        file: "queue/src/apply/moves/move.ts",
        find: "import { detach } from",
        replace: "import { putReady, detach } from",
      },
    ],
    caughtBy: ["audited-moves", "counters", "message-fate"],
    plan: moving,
    seedsMax: 5,
  },
  {
    name: "a-moved-message-is-lost",
    promise: "a moved message is in exactly one queue at any time",
    patches: [
      {
        file: "queue/src/apply/dead-letters/dead-letter.ts",
        find: "  removeMessage(core, page, position);\n  appendMovedMessage(core, target, body, { job, ...arrival });",
        replace:
          "  removeMessage(core, page, position);\n  if (arrival.origin.source !== 0) appendMovedMessage(core, target, body, { job, ...arrival });",
      },
    ],
    caughtBy: ["counters", "message-fate"],
    plan: moving,
    seedsMax: 5,
  },
  {
    name: "restore-drops-a-running-move-task",
    promise: "a move task continues after a restart",
    patches: [
      {
        file: "queue/src/state/moves/move-tasks.ts",
        find: "    if (tasks.running !== undefined) this.#addRunning(tasks);",
        replace: '    if (tasks.running !== undefined) this.end(tasks, "completed", "none");',
      },
    ],
    caughtBy: ["audited-moves", "state-equality"],
    plan: restarting,
    seedsMax: 10,
  },
  {
    name: "restore-resets-move-task-credit",
    promise: "a move task keeps its rate across restarts",
    patches: [
      {
        file: "queue/src/state/moves/move-tasks.ts",
        find: "  const credit = reader.u32();",
        replace: "  const credit = reader.u32() * 0;",
      },
    ],
    caughtBy: ["audited-moves", "state-equality"],
    plan: restarting,
    seedsMax: 10,
  },
  {
    name: "move-task-takes-later-messages",
    promise: "a move task moves only the messages that were present when it started",
    patches: [
      {
        file: "queue/src/apply/moves/move.ts",
        find: "nextMovable(source, cursor, task.horizon);",
        replace: "nextMovable(source, cursor, Number.POSITIVE_INFINITY);",
      },
    ],
    caughtBy: ["audited-moves", "counters"],
    plan: moving,
    seedsMax: 5,
  },
  {
    name: "move-task-never-scheduled",
    promise: "a move task makes progress while there is a leader",
    patches: [
      {
        file: "queue/src/apply/entries/housekeeping.ts",
        find: "  const move = core.moves.nextStep() ?? Number.POSITIVE_INFINITY;",
        replace: "  const move = Number.POSITIVE_INFINITY;",
      },
    ],
    caughtBy: ["audited-moves"],
    plan: idle,
    seedsMax: 5,
  },
];
