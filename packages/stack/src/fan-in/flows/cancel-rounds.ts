/**
 * The rounds in which a flow is cancelled at a random moment, often while its handlers join. Its held jobs and its dead
 * letters never end by themselves, so each one that the cancellation misses is found.
 */
import { unfinished } from "@kqueuey/sim";
import { describeStored, type Stored } from "./flow-context.ts";
import { type Cancellation, type Flow, isCovered, type Parent } from "./flow-model.ts";
import type { FlowOperator } from "./flow-operator.ts";

const DELAYS_MS_MAX = [30, 100, 600];

/** Cancels a flow. The ledger checks that none of its closed parents starts. */
export async function runCancelRound(operator: FlowOperator, root: Parent): Promise<void> {
  const { context, parents } = operator;
  const { random, stack, findings } = context;
  const { flow } = root;
  await stack.sleep(random.between(0, random.pick(DELAYS_MS_MAX)));
  // The peek makes the ids of the stored messages known.
  if (random.chance(1, 2)) await context.attempt(operator.peek(root));
  flow.cancellation = knownBefore(flow);
  const target = random.chance(1, 4) ? { key: context.fanOutOf(root).parent.key } : root.id;
  stack.log(`the operator cancels the flow of task ${root.number}`);
  const outcome = await context.persist(() => {
    operator.disturb("cancelFlow");
    return parents.cancel(target ?? "", { descendants: true });
  });
  stack.log(`the flow of task ${root.number} is ${outcome}`);
  const remaining = async (): Promise<Stored[]> =>
    (await operator.peek(root)).filter(({ task, id }) => isCovered(task, id));
  // A job that is cancelled while it runs stays until its lease ends.
  const idle = (await context.persist(remaining))?.filter(
    ({ message }) => message.state !== "in_flight",
  );
  const after = `after the flow of task ${root.number} was ${outcome ?? "never cancelled"}`;
  if (outcome === undefined) findings.report("cancelled-flows", unfinished(after));
  else if (idle?.length) findings.report("cancelled-flows", `${after}: ${describeStored(idle)}`);
  else if (!(await context.persist(async () => (await remaining()).length === 0 || undefined)))
    findings.report("cancelled-flows", unfinished(`${after}: ${await operator.describe(root)}`));
  context.count("cancelledFlows");
  const isJoined = (task: Flow["tasks"][number]): boolean =>
    task.kind === "parent" && task !== root && !task.hasFinished && isCovered(task, task.id ?? "");
  if (flow.tasks.some(isJoined)) context.count("cancelledJoinedParents");
  // The jobs whose sends overlapped the cancellation may still be held.
  for (const task of flow.tasks) if (task.mode === "hold") task.mode = "die";
}

function knownBefore({ tasks }: Flow): Cancellation {
  const settled = tasks.filter(
    (task): task is Parent => task.kind === "parent" && task.calls.begun === task.calls.succeeded,
  );
  return {
    storedIds: new Set(tasks.flatMap(({ ids }) => [...ids])),
    settledCalls: new Map(settled.map((parent) => [parent, parent.calls.begun])),
  };
}
