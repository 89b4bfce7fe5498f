/**
 * Crosses the client's kinds of handlers with the events that can end a job, and states for each cell how often the
 * work is finished and what becomes of the job. The files endings.test.ts in test/system have the cells that need real
 * processes.
 *
 * The file is slow but has no suffix, because `npm test` must fail if a worker can lose a job.
 */
import type { ClusterClient, WorkOptions } from "@kqueuey/client";
import { expect, test } from "vitest";
import { type StackCluster, simulate } from "../../src/cluster/stack-cluster.ts";
import { Cell, type CellPlan, type Kind, type Outcome, type Reaction } from "./cell.ts";

/** The outcome of a job with attempts left, and of one on its last attempt. */
type Outcomes = readonly [Outcome, Outcome];

interface Scene {
  readonly stack: StackCluster;
  readonly operator: ClusterClient;
}

interface Row {
  readonly event: string;
  /** How long the first run works. The event occurs early in that time. */
  readonly workMs: number;
  /** How long it takes until the handlers and the injected faults have ended, if that is longer than usual. */
  readonly settleMs?: number;
  readonly options?: WorkOptions;
  /** Set if the event also applies to a `messages()` loop. */
  readonly hasLoops?: true;
  readonly forAll?: (scene: Scene) => Promise<void>;
  readonly forEach?: (cell: Cell, scene: Scene) => unknown;
  /** The outcomes by reaction. A handler that returns early has the same ones as one that throws. */
  readonly alone: Readonly<Record<Exclude<Reaction, "returns">, Outcomes>>;
  /** The outcomes that differ in a batch of several messages. */
  readonly batched?: Partial<Row["alone"]>;
  /** The reactions for which `onError` explains a return after the abort. */
  readonly reported: readonly Reaction[];
}

const ACKNOWLEDGED: Outcomes = ["1 acknowledged", "1 acknowledged"];
const FAILED: Outcomes = ["1 counted", "0 dead"];
const RETURNED: Outcomes = ["1 uncounted", "1 uncounted"];
const RETURNED_FINISHED: Outcomes = ["2 uncounted", "2 uncounted"];
const FAILED_FINISHED: Outcomes = ["2 counted", "1 dead"];
const STOP: WorkOptions = { stopTimeoutMs: 2_000 };

const forAny = (outcomes: Outcomes): Row["alone"] => ({
  ignores: outcomes,
  throws: outcomes,
  finishes: outcomes,
});

const ROWS: readonly Row[] = [
  {
    event: "a timeout",
    workMs: 5_000,
    options: { handlerTimeoutMs: 3_000 },
    alone: { ignores: ACKNOWLEDGED, throws: FAILED, finishes: FAILED_FINISHED },
    batched: { throws: RETURNED, finishes: RETURNED_FINISHED },
    reported: ["returns", "finishes"],
  },
  {
    event: "a lost lease",
    settleMs: 50_000,
    workMs: 25_000,
    forEach: ({ app }, { stack }) =>
      stack.inject({ kind: "unreachable", atMs: 0, process: app.name, durationMs: 40_000 }),
    alone: { ignores: FAILED_FINISHED, throws: FAILED, finishes: FAILED_FINISHED },
    reported: ["returns", "finishes"],
  },
  {
    event: "an outage",
    workMs: 25_000,
    forAll: async ({ stack }) => {
      for (const id of stack.sim.ids) stack.sim.crash(id, "process");
      await stack.sleep(15_000);
      stack.sim.startAll();
      await stack.heal();
    },
    alone: { ignores: ACKNOWLEDGED, throws: RETURNED, finishes: RETURNED_FINISHED },
    reported: ["returns", "finishes"],
  },
  {
    event: "a stop",
    workMs: 5_000,
    options: STOP,
    forEach: ({ worker }) => worker?.stop(),
    alone: { ignores: ACKNOWLEDGED, throws: RETURNED, finishes: RETURNED_FINISHED },
    reported: ["returns", "finishes"],
  },
  {
    event: "a stop whose handlers never end",
    workMs: 3_600_000,
    options: STOP,
    forEach: ({ worker }) => worker?.stop(),
    alone: forAny(RETURNED),
    reported: ["returns"],
  },
  {
    event: "a close and a kill",
    workMs: 5_000,
    options: STOP,
    hasLoops: true,
    forEach: ({ client, app }) => client.close().then(() => app.kill()),
    alone: forAny(RETURNED),
    reported: ["returns"],
  },
  {
    event: "a stop and an exit",
    workMs: 5_000,
    options: STOP,
    forEach: ({ worker, app }) => worker?.stop().then(() => app.exit()),
    alone: forAny(RETURNED),
    reported: ["returns"],
  },
  {
    event: "a stop without a timeout and an exit",
    workMs: 5_000,
    options: { stopTimeoutMs: 0 },
    forEach: ({ worker, app }) => worker?.stop().then(() => app.exit()),
    alone: forAny(RETURNED),
    reported: ["returns"],
  },
  {
    event: "an exit during a shutdown",
    workMs: 5_000,
    forEach: ({ worker, app }) => [worker?.stop(), app.after(1_500, () => void app.exit())],
    alone: forAny(RETURNED),
    reported: [],
  },
  {
    event: "an exit right after a stop",
    workMs: 5_000,
    forEach: ({ worker, app }) => [worker?.stop(), app.exit()],
    alone: forAny(RETURNED),
    reported: [],
  },
  {
    event: "a kill during a shutdown whose leases were renewed",
    workMs: 60_000,
    settleMs: 25_000,
    forEach: ({ worker, app }) => [worker?.stop(), app.after(9_000, () => app.kill())],
    alone: forAny(RETURNED),
    reported: [],
  },
  {
    event: "an exit without a stop",
    workMs: 5_000,
    hasLoops: true,
    forEach: ({ app }) => app.exit(),
    alone: forAny(FAILED),
    reported: [],
  },
  {
    event: "a kill",
    workMs: 5_000,
    hasLoops: true,
    forEach: ({ app }) => app.kill(),
    alone: forAny(FAILED),
    reported: [],
  },
];

/** The cancelled job is the first of its batch. The outcomes in `batched` are those of the other job. */
const CANCELLATION: Row = {
  event: "a cancellation",
  workMs: 12_000,
  forEach: ({ name, jobs }, { operator }) =>
    operator.queue(name).cancel(jobs[0]?.id ?? "", { running: true }),
  alone: { ignores: ACKNOWLEDGED, throws: ["0 removed", "0 removed"], finishes: ACKNOWLEDGED },
  batched: { throws: RETURNED, finishes: RETURNED_FINISHED },
  reported: ["returns", "finishes"],
};

const KINDS: readonly Kind[] = ["single", "fifo", "lone batch", "batch", "fifo batch"];
const REACTIONS: readonly Reaction[] = ["ignores", "returns", "throws", "finishes"];
/** Long enough for a lease and a retry delay to end. */
const SETTLE_MS = 15_000;

for (const row of [...ROWS, CANCELLATION]) {
  test(`after ${row.event}, every kind of handler ends its job as the table says`, () =>
    simulate({}, async (stack) => {
      const scene = { stack, operator: stack.spawn("operator").client() };
      const cells = plansOf(row).map((plan, number) => new Cell(stack, number, plan));
      await Promise.all(cells.map((cell) => cell.create(scene.operator)));
      await play(row, cells, scene);
      const actual = await Promise.all(cells.map((cell) => observe(cell, scene)));
      expect(actual).toEqual(cells.map((cell) => expected(row, cell)));
    }));
}

function plansOf({ hasLoops }: Row): CellPlan[] {
  const handlers = KINDS.flatMap((kind) => REACTIONS.map((reaction) => ({ kind, reaction })));
  if (hasLoops) handlers.push({ kind: "messages", reaction: "ignores" });
  return handlers.flatMap((handler) =>
    [false, true].flatMap((hasOutputs) =>
      [3, 1].map((attempts) => ({ ...handler, hasOutputs, attempts })),
    ),
  );
}

async function play(row: Row, cells: readonly Cell[], scene: Scene): Promise<void> {
  const { stack } = scene;
  for (const cell of cells) cell.worker = cell.consume(cell.client, row.workMs, row.options ?? {});
  expect(await stack.until(() => cells.every(({ hasStarted }) => hasStarted))).toBe(true);
  await stack.sleep(500);
  // The successor polls throughout, so it would also get a job that is released too early.
  const successor = stack.spawn("successor").client();
  for (const cell of cells) cell.consume(successor, 0, { onError: () => undefined });
  await stack.sleep(500);
  for (const cell of cells) void row.forEach?.(cell, scene);
  await row.forAll?.(scene);
  await stack.sleep(row.settleMs ?? SETTLE_MS);
}

async function observe(cell: Cell, { operator }: Scene): Promise<string> {
  const { available, inFlight, delayed } = await operator.describeQueue(cell.name);
  const { outcomes, followUps } = await cell.result(operator);
  const reports = cell.errors.filter((text) => text.includes("counts as unfinished"));
  const isDiscarded = reports.some((text) => text.includes("were discarded"));
  const left = available + inFlight + delayed;
  return JSON.stringify([cell.plan, outcomes, followUps, left, reports.length, isDiscarded]);
}

function expected(row: Row, { plan, jobs }: Cell): string {
  const reaction = plan.reaction === "returns" ? "throws" : plan.reaction;
  const isCancelled = jobs.map((_, at) => row === CANCELLATION && at === 0);
  const outcomes = isCancelled.map((cancelled) => {
    const batched = jobs.length > 1 && !cancelled ? row.batched?.[reaction] : undefined;
    return (batched ?? row.alone[reaction])[plan.attempts === 1 ? 1 : 0];
  });
  const followUps = outcomes.map((outcome, at) =>
    Number(plan.hasOutputs && !isCancelled[at] && !outcome.endsWith("dead")),
  );
  const isReported = row.reported.includes(plan.reaction);
  const isDiscarded = isReported && plan.hasOutputs;
  return JSON.stringify([plan, outcomes, followUps, 0, Number(isReported), isDiscarded]);
}
