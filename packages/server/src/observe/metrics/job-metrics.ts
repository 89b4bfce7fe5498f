/**
 * Collects the per-queue metrics of failures and job control. Apart from the failure counter, a series exists only
 * while its value is not 0, so a queue adds no series for the features that it does not use.
 */
import type { JobCounts, JobEvent, QueueMachine, QueueStats } from "@kqueuey/queue";
import { JOB_EVENTS } from "@kqueuey/queue";
import type { MetricName } from "./catalogue.ts";
import type { Exposition } from "./exposition.ts";

/** A queue or partition that gets series of its own. */
export interface ReportedQueue {
  readonly load: Pick<QueueStats, "id">;
  /** Its labels, already escaped and joined. */
  readonly label: string;
  readonly jobs: Pick<QueueMachine["jobs"], "counts" | "events">;
  /** The number of schedules in group 0, if this is the queue or partition that reports them. */
  readonly schedules?: number | undefined;
}

const EVENT_LABELS: Readonly<Record<JobEvent, string>> = {
  failed: "failed",
  leaseExpired: "lease_expired",
  deadLettered: "dead_lettered",
  ttlExpired: "ttl_expired",
  cancelled: "cancelled",
  replaced: "replaced",
  refused: "refused",
  limited: "limited",
  scheduled: "scheduled",
  tickSkipped: "tick_skipped",
  undeliverable: "undeliverable",
};

const COUNT_SERIES: readonly (readonly [keyof JobCounts, MetricName, string])[] = [
  ["availableHigh", "kqueuey_queue_priority_messages", 'priority="high"'],
  ["availableLow", "kqueuey_queue_priority_messages", 'priority="low"'],
  ["limitedGroups", "kqueuey_queue_waiting_message_groups", 'reason="limited"'],
  ["blockedGroups", "kqueuey_queue_waiting_message_groups", 'reason="blocked"'],
  ["schedules", "kqueuey_queue_job_records", 'kind="schedules"'],
  ["slots", "kqueuey_queue_job_records", 'kind="slots"'],
  ["results", "kqueuey_queue_job_records", 'kind="results"'],
];

/** Adds the failure counter, the job events and the job counts of these queues. */
export function addJobMetrics(exposition: Exposition, queues: readonly ReportedQueue[]): void {
  const lines = new Map<MetricName, string[]>();
  const add = (name: MetricName, labels: string, value: number): void => {
    const known = lines.get(name) ?? [];
    lines.set(name, known);
    known.push(`${name}{${labels}} ${value}`);
  };
  for (const { load, label, jobs, schedules } of queues) {
    const events = jobs.events(load.id);
    add("kqueuey_queue_failures_total", label, (events?.failed ?? 0) + (events?.leaseExpired ?? 0));
    for (const event of events === undefined ? [] : JOB_EVENTS) {
      const count = events?.[event] ?? 0;
      if (count > 0)
        add("kqueuey_queue_job_events_total", `${label},event="${EVENT_LABELS[event]}"`, count);
    }
    const counts = jobs.counts(load.id);
    for (const [field, name, suffix] of COUNT_SERIES) {
      const count = (field === "schedules" ? schedules : undefined) ?? counts?.[field] ?? 0;
      if (count > 0) add(name, `${label},${suffix}`, count);
    }
  }
  for (const [name, each] of lines) exposition.addLines(name, each);
}
