/**
 * The model of a flow, which records what its handlers have done. A task counts as finished from the moment at which
 * its handler has done its work, which is before the acknowledgement, so the cluster's counts are never ahead of it.
 */
import type { Stage } from "../task-ledger.ts";

/** What a run does with a task. A held task postpones itself, so only an operator can end it. */
export type Mode = "finish" | "hold" | "die";

/** What one run does instead. In a `crash`, the process is killed during its join. */
export type Mishap = "retry" | "death" | "crash" | "outlast";

/** One tree of parents and jobs. */
export interface Flow {
  readonly tasks: Task[];
  /** Set when the first cancellation begins. */
  cancellation?: Cancellation;
}

/** What was known before a cancellation began. */
export interface Cancellation {
  readonly storedIds: ReadonlySet<string>;
  /** The number of calls so far of each parent that had no call in progress or with an unknown outcome. */
  readonly settledCalls: ReadonlyMap<Parent, number>;
}

/** A place in a parent, which a job and its heirs hold one after another. */
export interface Place {
  readonly parent: Parent;
  /** Undefined for the place of a joined parent, whose index the cluster chooses. */
  readonly index: number | undefined;
  readonly stages: Task[];
  /** Whether any holder has died or has been removed. */
  hasFailed?: true;
  /** Set once the parent's counts have shown the place as done, and no earlier call can still fill it. */
  isSealed?: true;
}

interface TaskFields {
  /** The body of the task's messages. */
  readonly number: number;
  readonly flow: Flow;
  readonly stage: Stage;
  readonly mishaps: Mishap[];
  /** The ids of the task's messages that a handler, a send or a peek has shown. A repair adds one. */
  readonly ids: Set<string>;
  place?: Place;
  mode: Mode;
  hasFinished?: true;
}

/** A task without children. */
export interface Job extends TaskFields {
  readonly kind: "job";
  readonly place: Place;
  /** The parent that the job's handler sends. */
  readonly finds?: Parent;
  /** Whether a job that dies does so before it joins. */
  readonly diesEarly: boolean;
}

/** A task that waits for its children. */
export interface Parent extends TaskFields {
  readonly kind: "parent";
  readonly allowFailures: boolean;
  /** The places of the children that its `fanOut` names. */
  readonly places: Place[];
  /** The number of calls that have begun to send its children, and the number of those that have succeeded. */
  readonly calls: { begun: number; succeeded: number };
  /** The id that the first successful call has returned. */
  id?: string;
  /** For a joined parent whose outer parent must wait for it, the message whose handler made that call. */
  joinedBy?: { readonly job: Job; readonly id: string };
}

/** One message, or several if its place is repaired. */
export type Task = Job | Parent;

/** Returns the parents that the handlers of a parent's children send, or would send. */
export function foundParents({ places }: Parent): Parent[] {
  return places
    .flatMap(({ stages }) => stages)
    .flatMap((task) => (task.kind === "job" && task.finds ? [task.finds] : []));
}

/** Returns the places for which a parent must wait. */
export function placesOf(parent: Parent): Place[] {
  const joined = foundParents(parent).flatMap(({ joinedBy, place }) =>
    joinedBy && place ? [place] : [],
  );
  return [...parent.places, ...joined];
}

/** Whether the last stage of a place has finished. */
export function isDone({ stages }: Place): boolean {
  return stages.at(-1)?.hasFinished === true;
}

/** Returns a place that must keep its parent from starting. */
export function blockingPlace(parent: Parent): Place | undefined {
  return placesOf(parent).find(
    (place) => !isDone(place) && !(parent.allowFailures && place.hasFailed),
  );
}

/**
 * Whether a successful cancellation must end this message. It may miss a child whose send overlapped it, and it cannot
 * reach the children of a parent that has ended. It must end every parent whose join has succeeded, however late.
 */
export function isCovered(task: Task, id: string): boolean {
  const { place, flow } = task;
  if (place !== undefined) {
    const { parent } = place;
    if (parent.hasFinished || parent.id === undefined || !isCovered(parent, parent.id))
      return false;
    if (task.kind === "job")
      return (
        flow.cancellation?.storedIds.has(id) === true ||
        flow.cancellation?.settledCalls.get(parent) === parent.calls.begun
      );
  }
  if (task.kind !== "parent" || task.id !== id) return false;
  const { joinedBy } = task;
  return place === undefined || (joinedBy !== undefined && isCovered(joinedBy.job, joinedBy.id));
}

/** Names a place in a finding. */
export function describePlace({ parent, index, stages }: Place): string {
  const tasks = stages.map(({ number }) => number).join(" and ");
  return `place ${index ?? "of a joined parent"} in task ${parent.number} (task ${tasks})`;
}
