/** Starts the clients of the job workload. */
import type { Client, WorkloadContext } from "../context.ts";
import { GroupOperator } from "./group-operator.ts";
import { JobMaker } from "./job-maker.ts";
import { JobOperator } from "./job-operator.ts";
import type { JobClientsPlan } from "./job-plan.ts";
import { JobScheduler } from "./job-scheduler.ts";
import { JobSender } from "./job-sender.ts";
import { JobWorker } from "./job-worker.ts";
import { liftLimits, resumeGroups } from "./lift-limits.ts";

/** Two clients are enough for their changes of one queue to race. */
const GROUP_OPERATORS = 2;

/** Starts the senders, workers, operators and schedulers, and returns the senders. */
export function startJobClients(
  context: WorkloadContext,
  plan: JobClientsPlan,
  newClient: () => Client,
): JobSender[] {
  const { senders, workers, rates } = context.plan;
  const withMaker = (): [Client, JobMaker] => {
    const client = newClient();
    return [client, new JobMaker(context, client, { delayed: rates.delayed, ...plan.rates })];
  };
  const started = Array.from({ length: senders }, () => new JobSender(context, ...withMaker()));
  for (const sender of started) sender.run();
  for (let i = 0; i < workers; i++) new JobWorker(context, ...withMaker()).run();
  for (let i = 0; i < plan.operators; i++) new JobOperator(context, newClient()).run();
  for (const queue of plan.schedules > 0 ? context.workQueues : []) {
    new JobScheduler(context, ...withMaker(), queue).run();
  }
  liftLimits(context, newClient());
  const { groupActions = [] } = plan;
  for (let i = 0; i < GROUP_OPERATORS && groupActions.length > 0; i++)
    new GroupOperator(context, newClient(), groupActions).run();
  if (groupActions.includes("pause")) resumeGroups(context, newClient());
  return started;
}
