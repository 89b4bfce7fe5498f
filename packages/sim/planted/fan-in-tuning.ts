/** Builds the small plans that trigger the planted bugs of fan-in, and that reach the situations of flows. */
import type { Plan } from "../src/plan.ts";
import type { FanInRates, FlowRates } from "../src/workload/jobs/fan-in-plan.ts";
import { type JobTuning, withJobLoad } from "./job-tuning.ts";

const NO_RATES = {
  allowFailures: 0,
  nested: 0,
  sparse: 0,
  restart: 0,
  heir: 0,
  reschedule: 0,
  redrive: 0,
  temporary: 0,
};
const NO_FLOWS = { join: 0, repeat: 0, lostSend: 0, burst: 0, cancel: 0, interrupt: 0, repair: 0 };

/** Returns a plan in which only the producers of parents and children send. */
export function withParents(
  plan: Plan,
  tuning: JobTuning = {},
  rates: Partial<FanInRates> = {},
): Plan {
  const fanIn = { producers: 2, childrenMax: 6, wideChildren: 0, rates: { ...NO_RATES, ...rates } };
  return withJobLoad(plan, {
    hasSecondQueue: true,
    ...tuning,
    clients: { fanIn, ...tuning.clients },
    load: { senders: 0, workers: 4, otherPauseMs: 200, waitMsMax: 50, ...tuning.load },
  });
}

/** Turns on some uses of flows in a plan that has parents. */
export function withFlows(plan: Plan, rates: Partial<FlowRates>): Plan {
  const { jobs: workload } = plan;
  if (workload?.jobs?.fanIn === undefined) return plan;
  const fanIn = { ...workload.jobs.fanIn, producers: 1, flows: { ...NO_FLOWS, ...rates } };
  return { ...plan, jobs: { ...workload, jobs: { ...workload.jobs, fanIn } } };
}
