/** Draws the flows of one run, and checks each start of a handler against their model. */
import { must, type Prng } from "@kqueuey/base";
import type { ChildCounts } from "@kqueuey/client";
import type { Findings } from "../../checks/findings.ts";
import type { Stage } from "../task-ledger.ts";
import {
  blockingPlace,
  describePlace,
  type Flow,
  foundParents,
  isCovered,
  type Mishap,
  type Mode,
  type Parent,
  type Place,
  placesOf,
  type Task,
} from "./flow-model.ts";
import type { FlowRound } from "./flow-plan.ts";

/** The flow that is being drawn, and the number of parents above the next task. */
interface Position {
  readonly flow: Flow;
  readonly round: FlowRound;
  readonly depth: number;
}

const DEPTH_MAX = 2;
const MODES: Readonly<Record<FlowRound, readonly Mode[]>> = {
  run: ["finish"],
  repair: ["finish", "finish", "hold", "die", "die"],
  cancel: ["finish", "finish", "finish", "hold", "die"],
};
/** A flow that is to be repaired must come to rest in a known state, so its tasks die only because of their mode. */
const MISHAPS: Readonly<Record<FlowRound, readonly Mishap[]>> = {
  run: ["retry", "retry", "death", "death", "crash", "outlast"],
  repair: ["retry"],
  cancel: ["retry", "retry", "death"],
};

/** The tasks of one run. */
export class FlowLedger {
  readonly #random: Prng;
  readonly #findings: Findings;
  readonly #tasks: Task[] = [];

  constructor(random: Prng, findings: Findings) {
    this.#random = random;
    this.#findings = findings;
  }

  /** Draws a flow and returns its root. Unless it is to run freely, its first child is held, so the root waits. */
  draw(round: FlowRound): Parent {
    const root = this.#drawParent({ flow: { tasks: [] }, round, depth: 0 });
    if (round !== "run") for (const task of root.places[0]?.stages ?? []) task.mode = "hold";
    return root;
  }

  /** Returns the task of a message, and checks that the task may have been stored under this id. */
  identify(body: string, id: string): Task {
    const task = must(this.#tasks[Number(body)], "the task of a message");
    const { ids, place, flow } = task;
    if (ids.has(id)) return task;
    ids.add(id);
    if (place?.isSealed)
      this.#findings.report("done-places", `${describePlace(place)} was done, and got ${id}`);
    // A cancellation frees the keys of the messages that it ends.
    if (task.kind === "parent" && ids.size > 1 && flow.cancellation === undefined)
      this.#findings.report("repeated-fan-outs", `the parent ${body} was stored twice`);
    return task;
  }

  /** Checks that a parent may start, and the counts with which it starts. */
  checkStart(parent: Parent, id: string, counts: ChildCounts | undefined): void {
    const isCancelled = parent.flow.cancellation !== undefined;
    // A job that the cancellation was allowed to miss sends an ordinary parent, with new children.
    if (isCancelled && !isCovered(parent, id)) return;
    const report = (what: string): void =>
      this.#findings.report(
        isCancelled ? "cancelled-flows" : "joined-parents",
        `task ${parent.number} started ${what}: ${JSON.stringify(counts)}`,
      );
    const blocking = blockingPlace(parent);
    const totalMin = placesOf(parent).length;
    const joining = foundParents(parent).filter(({ calls }) => calls.begun > 0);
    const totalMax = parent.places.length + joining.length;
    if (blocking !== undefined) report(`before ${describePlace(blocking)} had ended`);
    else if (counts?.pending !== 0 || (counts.failed > 0 && !parent.allowFailures))
      report("with incomplete counts");
    else if (counts.total < totalMin || counts.total > totalMax)
      report(`without a total of ${totalMin} to ${totalMax}`);
    else if (totalMin > parent.places.length) this.#findings.add("joinedParents");
  }

  #drawParent(position: Position): Parent {
    const random = this.#random;
    const { flow, round, depth } = position;
    // An inner parent that allows failures would run before its repair.
    const allowFailures = random.chance(1, 3) && (round !== "repair" || depth === 0);
    // No call on a flow would redrive its root.
    const mishaps = depth === 0 ? [] : this.#drawMishaps(round, 8);
    const parent: Parent = {
      kind: "parent",
      ...this.#fieldsOf(flow, "parents", mishaps),
      allowFailures,
      places: [],
      calls: { begun: 0, succeeded: 0 },
    };
    this.#add(parent);
    const count = depth === 0 ? random.between(3, 4) : random.between(0, 3);
    for (let index = 0; index < count; index++) {
      const place = { parent, index, stages: [] };
      parent.places.push(place);
      this.#drawJob(position, place, "first");
      if (random.chance(1, 3)) this.#drawJob(position, place, "second");
    }
    return parent;
  }

  #drawJob(position: Position, place: Place, stage: Stage): void {
    const random = this.#random;
    const { flow, round, depth } = position;
    const isFinder = depth < DEPTH_MAX && random.chance(1, depth === 0 ? 2 : 6);
    const finds = isFinder && this.#drawParent({ ...position, depth: depth + 1 });
    if (finds) finds.place = { parent: place.parent, index: undefined, stages: [finds] };
    const job = this.#add({
      kind: "job",
      ...this.#fieldsOf(flow, stage, this.#drawMishaps(round, isFinder ? 2 : 8)),
      mode: random.pick(MODES[round]),
      place,
      diesEarly: random.chance(1, 2),
      ...(finds && { finds }),
    });
    place.stages.push(job);
  }

  #drawMishaps(round: FlowRound, oneIn: number): Mishap[] {
    const random = this.#random;
    const length = random.chance(1, oneIn) ? random.between(1, 2) : 0;
    return Array.from({ length }, () => random.pick(MISHAPS[round]));
  }

  #fieldsOf(flow: Flow, stage: Stage, mishaps: Mishap[]) {
    const ids = new Set<string>();
    return { number: this.#tasks.length, flow, stage, mishaps, ids, mode: "finish" as const };
  }

  #add(task: Task): Task {
    this.#tasks.push(task);
    task.flow.tasks.push(task);
    return task;
  }
}
