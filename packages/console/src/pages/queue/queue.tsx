/** The console's page for one queue. */
import { Tabs } from "@base-ui/react/tabs";
import type { Amount } from "@kqueuey/client/shared";
import { isFifoQueueName, type ListQueueStatsResponse, type QueueStats } from "@kqueuey/contract";
import { type ReactNode, useCallback } from "react";
import { inspectApi, NO_TIMEOUT, queueApi } from "../../api/clients.ts";
import { useStream } from "../../api/live.ts";
import { useWorkerLists } from "../../api/worker-lists.ts";
import { Link } from "../../components/link.tsx";
import { Loading, Notices } from "../../components/notice.tsx";
import { queueNotices, unknownHealthOf, useQueueHealth } from "../../health/queue-health.ts";
import { currentPath, goTo, QUEUE_TABS, type QueueTab } from "../../routes.ts";
import {
  formatBound,
  ownDeadLettersOf,
  storedDeadLettersOf,
  sumOf,
} from "../../stats/dead-letter-counts.ts";
import { recordSample } from "../../stats/samples.ts";
import { useStore } from "../../store.ts";
import { shortCount } from "../../text/format.ts";
import { DeadLetters } from "../dead-letters/dead-letters.tsx";
import { Page } from "../page.tsx";
import { Schedules } from "../schedules/schedules.tsx";
import { Actions } from "./actions.tsx";
import { Messages } from "./messages.tsx";
import { Settings } from "./settings.tsx";
import { StatsTab } from "./stats-tab.tsx";

const WORKERS_EVERY_MS = 5_000;

const TAB_NAMES: Readonly<Record<QueueTab, string>> = {
  now: "Statistics",
  messages: "Messages",
  "dead-letters": "Dead letters",
  schedules: "Schedules",
  settings: "Settings",
};

interface QueueProps {
  readonly queue: string;
  readonly tab: QueueTab;
}

/** Shows a queue's actions, its diagnosis and its tabs: statistics, messages, dead letters, schedules and settings. */
export function Queue({ queue, tab }: QueueProps): ReactNode {
  const watch = useCallback(
    (signal: AbortSignal) =>
      inspectApi.watchQueueStats({ queues: [queue] }, { signal, ...NO_TIMEOUT }),
    [queue],
  );
  const read = useCallback(
    ({ queues }: ListQueueStatsResponse, signal: AbortSignal) => loadQueue(queue, queues, signal),
    [queue],
  );
  const { value, problem, refresh: refreshStats } = useStream(watch, read);
  const health = useQueueHealth(queue);
  const refresh = (): void => {
    refreshStats();
    health.refresh();
  };
  const workers = useWorkerLists(tab === "now" ? [queue] : [], WORKERS_EVERY_MS);
  // The messages tab reads its filters when it is mounted, but a notice can link to other filters while it is open.
  const [, query] = useStore(currentPath).split("?");
  const above = <Link to={{ page: "queues" }}>Queues</Link>;
  if (value === undefined) {
    return (
      <Page title={queue} breadcrumbs={above}>
        <Loading text="Loading queue …" problem={problem} />
      </Page>
    );
  }
  const { description } = value;
  const isPaused = description.pausedAtMs !== undefined;
  const marks = (
    <>
      {isFifoQueueName(queue) && <span className="tag">FIFO</span>}
      {isPaused && <span className="tag tag--warn">paused</span>}
    </>
  );
  const actions = <Actions description={description} onChange={refresh} />;
  return (
    <Page title={queue} breadcrumbs={above} badges={marks} actions={actions}>
      <Notices findings={queueNotices(health.value?.findings ?? [])} />
      {unknownHealthOf(health).map((text) => (
        <p key={text} className="quiet">
          {text}
        </p>
      ))}
      <Tabs.Root
        value={tab}
        onValueChange={(next: QueueTab) => goTo({ page: "queue", queue, tab: next })}
      >
        <TabList current={tab} stats={value.stats[0]} schedules={description.jobs?.schedules} />
        <Tabs.Panel value="now">
          <StatsTab {...value} workers={workers.get(queue) ?? {}} />
        </Tabs.Panel>
        <Tabs.Panel value="messages">
          <Messages key={query} description={description} />
        </Tabs.Panel>
        <Tabs.Panel value="dead-letters">
          <DeadLetters queue={queue} onChange={refresh} />
        </Tabs.Panel>
        <Tabs.Panel value="schedules">
          <Schedules description={description} onChange={refresh} />
        </Tabs.Panel>
        <Tabs.Panel value="settings">
          <Settings description={description} onChange={refresh} />
        </Tabs.Panel>
      </Tabs.Root>
    </Page>
  );
}

interface TabListProps {
  readonly current: QueueTab;
  readonly stats: QueueStats | undefined;
  readonly schedules: number | undefined;
}

/** A queue without schedules has no tab for them, and its actions menu leads there instead. */
function TabList({ current, stats, schedules = 0 }: TabListProps): ReactNode {
  const counts: Partial<Record<QueueTab, Amount | undefined>> = {
    "dead-letters": stats && sumOf([ownDeadLettersOf(stats), storedDeadLettersOf(stats)]),
    schedules: { count: schedules, isExact: true },
  };
  const tabs = QUEUE_TABS.filter(
    (name) => name !== "schedules" || name === current || schedules > 0,
  );
  return (
    <Tabs.List className="tabs">
      {tabs.map((name) => {
        const total = counts[name];
        return (
          <Tabs.Tab key={name} value={name} className="tab">
            {TAB_NAMES[name]}{" "}
            {total !== undefined && total.count > 0 && (
              <span className="tag">{formatBound(total, shortCount)}</span>
            )}
          </Tabs.Tab>
        );
      })}
    </Tabs.List>
  );
}

async function loadQueue(queue: string, stats: readonly QueueStats[], signal: AbortSignal) {
  const description = await queueApi.describeQueue({ queue }, { signal });
  for (const found of stats) recordSample(found, Date.now());
  return { description, stats };
}
