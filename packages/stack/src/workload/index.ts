/** The job workload, for tests of real clusters. This entry point loads no server code. */
export { JobWorkload } from "./job-workload.ts";
export type { Application, AwsPorts, QueuePorts, WorkloadPorts } from "./ports.ts";
export { TRANSIENT } from "./workload-context.ts";
export { drawWorkload, PLAIN_WORKLOAD, type WorkloadPlan } from "./workload-plan.ts";
