/** Runs the script of an incident. incident-plan.ts explains the term. */
import { stream } from "@kqueuey/sim";
import type { Findings } from "../checks/findings.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";
import { competingFollowUps } from "./competing-follow-ups.ts";
import { deployments, provokedShutdowns } from "./deployments.ts";
import type { IncidentPlan } from "./incident-plan.ts";
import type { Incident } from "./incident-queue.ts";
import { longJobs, longOutage } from "./outages.ts";
import { overload } from "./overload.ts";
import { blockedProcess, lostWorker, poisonJob } from "./process-failures.ts";
import { refusedProducer } from "./refused-producer.ts";
import { sustainedOverload } from "./sustained-overload.ts";

const SCRIPTS: Readonly<Record<IncidentPlan["kind"], (incident: Incident) => Promise<void>>> = {
  lostWorker,
  poisonJob,
  blockedProcess,
  longOutage,
  longJobs,
  refusedProducer,
  competingFollowUps,
  deployments,
  provokedShutdowns,
  overload,
  sustainedOverload,
};

/** Runs an incident on a healthy cluster. Its workers keep running, so it must be the last part of a run. */
export async function runIncident(
  stack: StackCluster,
  plan: IncidentPlan,
  findings: Findings,
  seed: number,
): Promise<void> {
  stack.log(`incident: ${JSON.stringify(plan)}`);
  if (plan.kind === "refusedProducer" && stack.adminKey === undefined)
    await stack.secure(stack.sim.leader() ?? 1);
  let processes = 0;
  await SCRIPTS[plan.kind]({
    plan,
    stack,
    findings,
    random: stream(seed, "incident"),
    operator: stack.spawn("incident-operator").client(),
    spawn: (options) => {
      const app = stack.spawn(`incident-worker-${++processes}`, { hasRenewalThread: true });
      return { app, client: app.client(options) };
    },
  });
  findings.add(plan.kind);
}
