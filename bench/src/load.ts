/**
 * The entry point of a load process. It receives an `Assignment` from its parent, runs the workload through a driver as
 * an application would, and reports the measurements.
 */

import type { Driver } from "./driver.ts";
import { openDriver } from "./drivers/open.ts";
import type { Assignment, Measurements, Milestones, Report } from "./load-protocol.ts";
import { failover } from "./workloads/failover.ts";
import { fanOut } from "./workloads/fan-out.ts";
import { fill, fillDrain } from "./workloads/fill.ts";
import { jobControl } from "./workloads/job-control.ts";
import { jobs } from "./workloads/jobs.ts";
import { latency } from "./workloads/latency.ts";
import { queues } from "./workloads/many-queues.ts";
import { callers } from "./workloads/single-messages.ts";
import { sqs } from "./workloads/sqs.ts";
import { throughput } from "./workloads/throughput.ts";

process.once("message", (value: unknown) => {
  if (!isAssignment(value)) throw new Error("the parent's first message is not a valid assignment");
  void main(value).then(
    (measurements) => sendReport({ kind: "done", measurements }, () => process.exit(0)),
    (error: unknown) => {
      console.error(error);
      process.exit(1);
    },
  );
});

async function main(assignment: Assignment): Promise<Measurements> {
  const milestones: Milestones = {
    begin: () => sendReport({ kind: "begin" }),
    end: (phase) => sendReport(phase === undefined ? { kind: "end" } : { kind: "end", phase }),
    steady: () => sendReport({ kind: "steady" }),
  };
  if (assignment.work.kind === "queues")
    return await queues(assignment, assignment.work, milestones);
  if (assignment.work.kind === "sqs") return await sqs(assignment, assignment.work, milestones);
  if (assignment.work.kind === "job-control")
    return await jobControl(assignment, assignment.work, milestones);
  if (assignment.work.kind === "fan-out")
    return await fanOut(assignment, assignment.work, milestones);
  const driver = await openDriver(assignment.target);
  const feature = "feature" in assignment.work ? assignment.work.feature : undefined;
  await driver.open(assignment.queue, feature);
  return await measure(driver, assignment, milestones);
}

function measure(
  driver: Driver,
  assignment: Assignment,
  milestones: Milestones,
): Promise<Measurements> {
  const { work } = assignment;
  switch (work.kind) {
    case "throughput":
      return throughput(driver, { ...assignment, ...work }, milestones);
    case "fill-drain":
      return fillDrain(driver, { ...assignment, ...work });
    case "fill":
      return fill(driver, { ...assignment, ...work });
    case "latency":
      return latency(driver, { ...assignment, ...work }, milestones);
    case "callers":
      return callers(driver, { ...assignment, ...work }, milestones);
    case "failover":
      return failover(driver, { ...assignment, ...work }, milestones);
    case "jobs":
      return jobs(driver, { ...assignment, ...work }, milestones);
    case "queues":
    case "sqs":
    case "fan-out":
    case "job-control":
      throw new Error(
        `the "${work.kind}" workload creates its own clients and cannot run on a driver`,
      );
  }
}

function sendReport(report: Report, onSent?: () => void): void {
  process.send?.(report, undefined, {}, () => onSent?.());
}

function isAssignment(value: unknown): value is Assignment {
  return typeof value === "object" && value !== null && "work" in value && "target" in value;
}
