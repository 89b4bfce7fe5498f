/** The statistics tab of the queue page. */
import type { DescribeQueueResponse, QueueStats } from "@kqueuey/contract";
import { type ReactNode, useCallback, useState } from "react";
import type { WorkerList } from "../../api/worker-lists.ts";
import { StatsPanel } from "../../components/stats-panel.tsx";
import { plural } from "../../text/format.ts";
import { MessageGroups } from "../groups/message-groups.tsx";
import { DeliveryStatus } from "./delivery-status.tsx";
import { Partitions } from "./partitions.tsx";
import { PausedSchedules } from "./paused-schedules.tsx";
import { QueuePlacement } from "./queue-placement.tsx";
import { QueueTopics } from "./queue-topics.tsx";
import { TimingCharts } from "./timing-charts.tsx";
import { Workers } from "./workers.tsx";

interface StatsTabProps {
  readonly description: DescribeQueueResponse;
  /** This queue's statistics as a list with one element, or an empty list if the node did not report the queue. */
  readonly stats: readonly QueueStats[];
  readonly workers: WorkerList;
}

/** Shows a queue's statistics and workers, and says if messages have expired. */
export function StatsTab({ description, stats, workers }: StatsTabProps): ReactNode {
  const { queue, partitions } = description;
  // Without a worker, the jobs would wait even if there were no limit.
  const {
    expired = 0n,
    lastExpiredAtMs,
    limitedBy = "",
    workers: workerCount = 0,
  } = stats[0] ?? {};
  // Every refusal is audited, so the panels that need the inspect right stop polling after the first one.
  const [isDenied, setDenied] = useState(false);
  const onDenied = useCallback(() => setDenied(true), []);
  const mayRead = !isDenied && workers.problem?.kind !== "denied";
  const { running = description.inFlight, oldestJob } = workers.value?.work ?? {};
  const schedules = description.jobs?.schedules ?? 0;
  const hasHistory = (description.attributes?.jobs?.historyMs ?? 0) > 0;
  return (
    <>
      {schedules > 0 && <PausedSchedules queue={queue} total={schedules} />}
      <StatsPanel
        label="Statistics"
        queue={queue}
        stats={stats[0]}
        createdAtMs={description.createdAtMs}
      />
      {mayRead && <Workers {...workers} />}
      {description.topics && <QueueTopics queue={queue} totals={description.topics} />}
      {mayRead && hasHistory && (
        <TimingCharts queue={queue} running={running} oldestJob={oldestJob} />
      )}
      <DeliveryStatus description={description} limitedBy={workerCount > 0 ? limitedBy : ""} />
      {mayRead ? (
        <MessageGroups description={description} onDenied={onDenied} />
      ) : (
        <p className="quiet">
          Workers, message groups, wait times and run times need the inspect right.
        </p>
      )}
      {partitions.length > 0 ? (
        <Partitions partitions={partitions} />
      ) : (
        <QueuePlacement raftGroup={description.raftGroup} />
      )}
      {expired > 0n && (
        <p>
          {plural(Number(expired), "message")} expired without being acknowledged since this node
          loaded its state, most recently at {new Date(Number(lastExpiredAtMs)).toLocaleString()}.
        </p>
      )}
    </>
  );
}
