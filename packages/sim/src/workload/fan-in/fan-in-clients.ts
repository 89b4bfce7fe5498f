/** Starts the clients that add fan-in to the job workload. */
import type { Client, WorkloadContext } from "../context.ts";
import type { FanInPlan } from "../jobs/fan-in-plan.ts";
import { JobMaker } from "../jobs/job-maker.ts";
import type { JobClientsPlan } from "../jobs/job-plan.ts";
import { FanInOperator } from "./fan-in-operator.ts";
import { FanOutProducer } from "./fan-out-producer.ts";
import { FlowCanceller } from "./flow-canceller.ts";
import { forceStalledParents } from "./force-stalled-parents.ts";
import { JoiningHandler } from "./joining-handler.ts";

/** A joined parent has one child on average, so that every flow ends. */
const JOINED_CHILDREN_MAX = 2;

/** Starts the producers and the operators, and returns the producers. A plan without fan-in has none. */
export function startFanInClients(
  context: WorkloadContext,
  { fanIn: plan, rates }: JobClientsPlan,
  newClient: () => Client,
): FanOutProducer[] {
  if (plan === undefined) return [];
  const newProducer = (own: FanInPlan = plan): FanOutProducer => {
    const client = newClient();
    const maker = new JobMaker(context, client, { delayed: context.plan.rates.delayed, ...rates });
    return new FanOutProducer(context, client, maker, own);
  };
  const producers = Array.from({ length: plan.producers }, () => newProducer());
  for (const producer of producers) producer.run();
  new FanInOperator(context, newClient(), plan).run();
  forceStalledParents(context, newClient());
  if (plan.wideChildren > 0) {
    const wide = newProducer();
    new FanInOperator(context, newClient(), plan).runWide(wide);
    producers.push(wide);
  }
  if (plan.flows === undefined) return producers;
  const plain = { ...plan.rates, nested: 0, sparse: 0, restart: 0 };
  const joined = newProducer({ ...plan, childrenMax: JOINED_CHILDREN_MAX, rates: plain });
  const handler = new JoiningHandler(context, newClient(), joined, plan.flows);
  handler.run();
  context.handleChild = (receipt, done) => handler.handle(receipt, done);
  new FlowCanceller(context, newClient(), plan.flows).run();
  return [...producers, joined];
}
