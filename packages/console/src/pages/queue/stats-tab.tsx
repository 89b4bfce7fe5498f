/** The statistics tab of the queue page. */
import type { DescribeQueueResponse, QueueStats } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { Notices } from "../../components/notice.tsx";
import { StatsPanel } from "../../components/stats-panel.tsx";
import { queueFindings } from "../../health/findings.ts";
import { historyOf } from "../../stats/history.ts";
import { plural } from "../../text/format.ts";

interface StatsTabProps {
  readonly description: DescribeQueueResponse;
  /** This queue's statistics as a list of one, or empty if the node did not list it. */
  readonly stats: readonly QueueStats[];
  readonly deadLetterQueues: ReadonlySet<string>;
}

/** Shows a queue's findings, statistics and noisy groups. */
export function StatsTab({ description, stats, deadLetterQueues }: StatsTabProps): ReactNode {
  const { queue, noisyGroups, availableQuiet } = description;
  return (
    <>
      <Notices findings={queueFindings(stats, deadLetterQueues)} />
      <StatsPanel label="Statistics" stats={stats[0]} points={historyOf(queue)} />
      {noisyGroups > 0 && (
        <p className="quiet">
          {plural(noisyGroups, "message group")} {noisyGroups === 1 ? "holds" : "hold"} more than a
          fair share of the in-flight messages: {plural(availableQuiet, "message")} of other groups
          will be delivered first.
        </p>
      )}
    </>
  );
}
