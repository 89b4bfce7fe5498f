/** The notice on a queue's page about its paused schedules. */
import { formatNames, JOB_LIMITS } from "@kqueuey/contract";
import { type ReactNode, useCallback } from "react";
import { jobApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { Notices } from "../../components/notice.tsx";
import { count } from "../../text/format.ts";

/** The node computes the next runs of every listed schedule, so each page to read lengthens the refresh interval. */
const REFRESH_MS_PER_PAGE = 10_000;
const PAGES_MAX = 50;

interface PausedSchedulesProps {
  readonly queue: string;
  /** The number of the queue's schedules. */
  readonly total: number;
}

/** Names the queue's paused schedules, and says so if the queue has too many schedules to check them all. */
export function PausedSchedules({ queue, total }: PausedSchedulesProps): ReactNode {
  const load = useCallback((signal: AbortSignal) => findPaused(queue, signal), [queue]);
  const pages = Math.min(Math.ceil(total / JOB_LIMITS.scheduleListLimit.max), PAGES_MAX);
  const { value } = usePolling(load, pages * REFRESH_MS_PER_PAGE);
  if (value === undefined) return null;
  const { names, checked, isComplete } = value;
  const notes = [
    names.length > 0 && {
      title: `Paused schedules: ${formatNames(names)}`,
      advice: "A paused schedule sends nothing until you resume it.",
    },
    !isComplete && {
      title: `Only the first ${count(checked)} schedules were checked for pauses`,
      advice: `To see the state of all, run kqueuey schedule list ${queue}`,
    },
  ].filter((note) => note !== false);
  const route = { page: "queue", queue, tab: "schedules" } as const;
  return (
    notes.length > 0 && (
      <Notices findings={notes.map((note) => ({ severity: "info", route, ...note }))} />
    )
  );
}

async function findPaused(queue: string, signal: AbortSignal) {
  const names: string[] = [];
  for (let pages = 1, checked = 0, after = ""; ; pages++) {
    const { schedules, nextAfter } = await jobApi.listSchedules({ queue, after }, { signal });
    names.push(...schedules.filter(({ isPaused }) => isPaused).map(({ name }) => name));
    checked += schedules.length;
    if (nextAfter === undefined || pages === PAGES_MAX)
      return { names, checked, isComplete: nextAfter === undefined };
    after = nextAfter;
  }
}
