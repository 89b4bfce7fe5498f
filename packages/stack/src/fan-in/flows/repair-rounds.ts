/**
 * The rounds in which a flow stalls and is repaired. Its jobs finish, keep dying or keep postponing themselves, so it
 * comes to rest in a known state before and after each call of the operator.
 */
import { unfinished } from "@kqueuey/sim";
import type { Stored } from "./flow-context.ts";
import { checkListing, holdersOf, isAtRest, isFilled, waitingParents } from "./flow-listings.ts";
import { describePlace, isDone, type Parent, type Place } from "./flow-model.ts";
import type { FlowOperator } from "./flow-operator.ts";

/** A flow at rest. */
interface Rest {
  readonly operator: FlowOperator;
  readonly root: Parent;
  readonly stored: readonly Stored[];
}

/** Makes a repair, and returns the places that must have a holder afterwards. */
type Repair = (rest: Rest) => Promise<readonly Place[]>;

const REPAIRS = [repeatByKey, repeatByKey, repairById, redrive];
/** The second repair meets the places that the first has made done, and the dead letters that it has left. */
const REPAIRS_PER_ROUND = 2;

/** Lets a flow stall, repairs it twice in random ways, and then repairs it until it has run. */
export async function runRepairRound(operator: FlowOperator, root: Parent): Promise<void> {
  const { context } = operator;
  const { random } = context;
  let rest = await awaitRest(operator, root, []);
  if (rest !== undefined && random.chance(1, 2)) {
    await removeHolders(rest);
    rest = await awaitRest(operator, root, []);
  }
  for (let count = 0; count < REPAIRS_PER_ROUND && rest !== undefined; count++) {
    sealDonePlaces(rest);
    const repair = random.pick<Repair>(REPAIRS);
    context.stack.log(`the operator of task ${root.number} calls ${repair.name}`);
    for (const task of root.flow.tasks)
      if (task.mode === "die") task.mode = random.pick(["finish", "finish", "hold", "die"]);
    const filled = (await repair(rest)).filter(({ stages }) =>
      stages.every(({ mode }) => mode !== "die"),
    );
    rest = await awaitRest(operator, root, filled);
  }
  if (rest === undefined) return;
  for (const task of root.flow.tasks) task.mode = "finish";
  await repairById(rest);
  await operator.awaitRun(root);
}

/** Waits until the flow is at rest and each of the `filled` places has a holder, and checks the listing. */
async function awaitRest(
  operator: FlowOperator,
  root: Parent,
  filled: readonly Place[],
): Promise<Rest | undefined> {
  const { context } = operator;
  let empty: Place | undefined;
  const rest = await context.persist(async () => {
    const stored = await operator.peek(root);
    empty = filled.find((place) => !isFilled(stored, place));
    if (empty !== undefined || !isAtRest(stored)) return undefined;
    return (await checkListing(operator, root, stored)) ? { operator, root, stored } : undefined;
  });
  if (rest !== undefined) return rest;
  const what = empty ? `${describePlace(empty)} has no holder` : "the flow does not come to rest";
  const text = `${what}: ${await operator.describe(root)}`;
  context.findings.report(empty ? "repaired-places" : "released-parents", unfinished(text));
  return undefined;
}

/** Deletes the dead letters of some places, and cancels some held jobs. The first child keeps the root waiting. */
async function removeHolders({ operator, root, stored }: Rest): Promise<void> {
  const { context, client } = operator;
  for (const place of placesIn(stored)) {
    if (place === root.places[0] || isDone(place) || context.random.chance(1, 2)) continue;
    place.hasFailed = true;
    for (const { task, id } of holdersOf(stored, place)) {
      const queue = client.queue(context.queueOf(task.stage));
      context.stack.log(`the operator cancels task ${task.number} as ${id}`);
      await context.persist(async () =>
        (await queue.cancel(id, { running: true })) === "moving" ? undefined : true,
      );
    }
  }
}

/** The counts of a flow at rest show its done places. Only a call with an unknown outcome may have seen less. */
function sealDonePlaces({ operator, stored }: Rest): void {
  for (const place of placesIn(stored)) {
    const { begun, succeeded } = place.parent.calls;
    if (!isDone(place) || (place.hasFailed && begun !== succeeded)) continue;
    place.isSealed = true;
    if (place.hasFailed) operator.context.count("skippedDonePlaces");
  }
}

/** A repeat covers only the root's own places. It must fill each failed one, or say that it has not. */
async function repeatByKey({ operator, root, stored }: Rest): Promise<readonly Place[]> {
  const { context } = operator;
  const result = await context.persist(() => operator.sendByKey(root));
  const { unrepaired = [] } = result ?? {};
  const empty = root.places.filter((place) => !isFilled(stored, place));
  for (const place of root.places)
    if (unrepaired.includes(place.index ?? -1) && place.isSealed)
      context.findings.report("done-places", `${describePlace(place)} is done, but unrepaired`);
  const repaired = empty.filter(({ index = -1 }) => !unrepaired.includes(index));
  if (repaired.length > 0) context.count("repairsByKey");
  if (repaired.length < empty.length) context.count("unrepairedPlaces");
  return repaired;
}

async function repairById({ operator, stored }: Rest): Promise<readonly Place[]> {
  const { context } = operator;
  for (const { parent, id } of waitingParents(stored)) {
    // The first attempt of a call that is repeated may have let the parent run.
    const repair = async () => parent.hasFinished ?? (await operator.repairById(parent, id));
    await context.persist(repair, ["PARENT_NOT_WAITING"]);
  }
  const empty = placesIn(stored).filter((place) => !isFilled(stored, place));
  if (empty.length > 0) context.count("repairsById");
  return empty;
}

async function redrive({ operator, root, stored }: Rest): Promise<readonly Place[]> {
  const { context } = operator;
  const finished = stored.filter(({ task, state }) => state === "dead" && task.place?.isSealed);
  await context.persist(async () => {
    const { left = [] } = await operator.redriveChildren(root.id ?? "");
    return left.length === 0 || undefined;
  });
  const after = await context.persist(() => operator.peek(root));
  for (const { id, task } of finished)
    if (after?.some((each) => each.id === id && each.state === "dead") === false)
      context.findings.report("done-places", `task ${task.number} was done, and was redriven`);
  const dead = placesIn(stored).filter(
    (place) => !isFilled(stored, place) && holdersOf(stored, place).length > 0,
  );
  if (dead.length > 0) context.count("redrivenFlows");
  return dead;
}

/** Returns the places that the calls of the waiting parents have named. */
function placesIn(stored: readonly Stored[]): Place[] {
  return waitingParents(stored).flatMap(({ parent }) => parent.places);
}
