/** Finds out when a flow is at rest, and then compares the listing of its children with the peeks of all queues. */
import { describeStored, type Stored } from "./flow-context.ts";
import { describePlace, isDone, type Parent, type Place, placesOf } from "./flow-model.ts";
import type { FlowOperator } from "./flow-operator.ts";

/** The states in a listing that match each state of a peek. A held job keeps changing between the live ones. */
const LISTED_STATES: Readonly<Record<string, Stored["state"]>> = {
  available: "live",
  delayed: "live",
  in_flight: "live",
  waiting: "waiting",
  dead: "dead",
  moving: "moving",
};

/** Returns the messages that hold a place, or that once held it and are now dead letters. */
export function holdersOf(stored: readonly Stored[], place: Place): Stored[] {
  return stored.filter(({ task }) => task.place === place);
}

/** Whether a place is done, or has a holder that will make it done without an operator. */
export function isFilled(stored: readonly Stored[], place: Place): boolean {
  return isDone(place) || holdersOf(stored, place).some(({ state }) => state !== "dead");
}

/** Returns the parents that wait. */
export function waitingParents(stored: readonly Stored[]): { parent: Parent; id: string }[] {
  return stored.flatMap(({ task, id, state }) =>
    task.kind === "parent" && state === "waiting" ? [{ parent: task, id }] : [],
  );
}

/** Whether nothing but an operator can change the flow any more, and every ending has reached its parent. */
export function isAtRest(stored: readonly Stored[]): boolean {
  return stored.every(({ task, state, message }) => {
    if (task.kind === "job") {
      const hasJoined = task.finds === undefined || task.finds.id !== undefined;
      return state === "dead" || (state === "live" && task.mode === "hold" && hasJoined);
    }
    const counts = message.job?.children;
    if (state !== "waiting" || counts === undefined || task.id === undefined) return false;
    const failed = task.places.filter((place) => place.hasFailed && !isDone(place));
    const finished = task.flow.tasks.filter(
      (each) => each.place?.parent === task && each.place.stages[0] === each && isDone(each.place),
    );
    return (
      counts.done === finished.length &&
      counts.failed === failed.length &&
      placesOf(task).every((place) => place.hasFailed || isFilled(stored, place))
    );
  });
}

/**
 * Lists the children of a flow that is at rest, and checks them. Returns false if the flow has changed in the meantime,
 * because the peeks may have missed a message that was on its way to another queue.
 */
export async function checkListing(
  operator: FlowOperator,
  root: Parent,
  stored: readonly Stored[],
): Promise<boolean> {
  const { context, parents } = operator;
  const deadOnly = context.random.chance(1, 4);
  const listed = [];
  for await (const child of parents.children(root.id ?? "", { deadOnly })) listed.push(child);
  const after = await operator.peek(root);
  const isMoving = listed.some(({ state }) => state === "moving");
  if (isMoving || !isAtRest(after) || identityOf(after) !== identityOf(stored)) return false;
  const report = (what: string): void =>
    context.findings.report(
      "listed-children",
      `the listing of task ${root.number}${deadOnly ? " with deadOnly" : ""} ${what}; stored are ${describeStored(stored)}`,
    );
  const unfinished = stored.filter(({ task }) => isUnfinished(stored, task.place));
  const found: Stored[] = [];
  for (const child of listed) {
    const match = unfinished.find(({ id }) => id === child.messageId);
    const { parent, index = child.parent?.index } = match?.task.place ?? {};
    const isRight =
      match !== undefined &&
      match.state === LISTED_STATES[child.state] &&
      (child.source ?? child.queue) === context.queueOf(match.task.stage) &&
      child.parent !== undefined &&
      child.parent.id === parent?.id &&
      child.parent.index === index;
    if (isRight) found.push(match);
    else report(`has the wrong entry ${JSON.stringify(child)}`);
  }
  for (const place of new Set(unfinished.flatMap(({ task }) => task.place ?? []))) {
    // One message stands for each place, and it is a dead letter only if the place has no other holder.
    const isDead = !isFilled(stored, place);
    const entries = holdersOf(found, place).map(({ state }) => state === "dead");
    if (String(entries) !== (isDead || !deadOnly ? String(isDead) : ""))
      report(`has [${describeStored(holdersOf(found, place))}] for ${describePlace(place)}`);
  }
  context.count("listedFlows");
  if (stored.some(({ task, state }) => state === "dead" && task.place && isDone(task.place)))
    context.count("listingsPastDonePlaces");
  return true;
}

/** Whether a place is not done, and belongs to a parent that the root waits for. */
function isUnfinished(stored: readonly Stored[], place: Place | undefined): boolean {
  return (
    place !== undefined &&
    !isDone(place) &&
    waitingParents(stored).some(({ parent }) => parent === place.parent)
  );
}

function identityOf(stored: readonly Stored[]): string {
  return String(stored.map(({ id, state }) => `${id} ${state}`).sort());
}
