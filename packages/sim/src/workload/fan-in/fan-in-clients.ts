/** Starts the clients that add fan-in to the job workload. */
import type { Client, WorkloadContext } from "../context.ts";
import { JobMaker } from "../jobs/job-maker.ts";
import type { JobClientsPlan } from "../jobs/job-plan.ts";
import { FanInOperator } from "./fan-in-operator.ts";
import { FanOutProducer } from "./fan-out-producer.ts";
import { forceStalledParents } from "./force-stalled-parents.ts";

/** Starts the producers and the operators, and returns the producers. A plan without fan-in has none. */
export function startFanInClients(
  context: WorkloadContext,
  { fanIn: plan, rates }: JobClientsPlan,
  newClient: () => Client,
): FanOutProducer[] {
  if (plan === undefined) return [];
  const newProducer = (): FanOutProducer => {
    const client = newClient();
    const maker = new JobMaker(context, client, { delayed: context.plan.rates.delayed, ...rates });
    return new FanOutProducer(context, client, maker, plan);
  };
  const producers = Array.from({ length: plan.producers }, newProducer);
  for (const producer of producers) producer.run();
  new FanInOperator(context, newClient(), plan).run();
  forceStalledParents(context, newClient());
  if (plan.wideChildren === 0) return producers;
  const wide = newProducer();
  new FanInOperator(context, newClient(), plan).runWide(wide);
  return [...producers, wide];
}
