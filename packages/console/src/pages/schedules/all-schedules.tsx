/** The console's page for the schedules of all queues. */
import type { Schedule } from "@kqueuey/contract";
import { type ReactNode, useCallback, useState } from "react";
import { jobApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { Empty, LoadError, Loading } from "../../components/notice.tsx";
import { Pager } from "../../components/pager.tsx";
import { SearchField } from "../../components/search-field.tsx";
import { plural } from "../../text/format.ts";
import { Page } from "../page.tsx";
import { ScheduleRow } from "./schedule-row.tsx";

const PAGE_SIZE = 100;
/** A call covers 20 queues, so a page may take several. */
const CALLS_MAX = 5;
/** The node computes the next runs of every listed schedule, so this page refreshes less often than others. */
const REFRESH_MS = 10_000;

/** Lists the schedules of every queue that the access key may see, ordered by queue and name. */
export function AllSchedules(): ReactNode {
  return (
    <Page title="Schedules">
      <List />
    </Page>
  );
}

function List(): ReactNode {
  const [search, setSearch] = useState("");
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const after = cursors.at(-1) ?? "";
  const load = useCallback((signal: AbortSignal) => loadPage(after, signal), [after]);
  const { value, problem, refresh } = usePolling(load, REFRESH_MS);
  if (value === undefined) return <Loading text="Loading schedules …" problem={problem} />;
  const { schedules, nextAfter, atMs } = value;
  const isPaged = nextAfter !== undefined || cursors.length > 0;
  if (schedules.length === 0 && !isPaged) {
    return (
      <Empty title="No queue has a schedule">
        <p>
          A schedule sends a message at calendar times or at a fixed interval. To create one, open a
          queue and choose Schedules in its menu.
        </p>
      </Empty>
    );
  }
  const wanted = search.trim().toLowerCase();
  const found = schedules.filter(({ queue, name }) =>
    `${queue} ${name}`.toLowerCase().includes(wanted),
  );
  return (
    <section className="panel" aria-label="All schedules">
      <div className="panel__head">
        <SearchField
          label={isPaged ? "Filter this page by queue or name" : "Filter by queue or name"}
          value={search}
          onChange={setSearch}
        />
        <p className="quiet">
          {plural(found.length, "schedule")}
          {isPaged && " on this page"}. Times are shown in your time zone.
        </p>
      </div>
      {problem !== undefined && <LoadError problem={problem} />}
      {found.map((schedule) => (
        <ScheduleRow
          key={`${schedule.queue}/${schedule.name}`}
          queue={schedule.queue ?? ""}
          schedule={schedule}
          nowMs={atMs}
          onChange={refresh}
        />
      ))}
      {isPaged && (
        <Pager
          cursors={cursors}
          nextAfter={value.after === after ? nextAfter : undefined}
          onChange={setCursors}
        />
      )}
    </section>
  );
}

async function loadPage(after: string, signal: AbortSignal) {
  const schedules: Schedule[] = [];
  for (let calls = 1, cursor = after; ; calls++) {
    const request = { after: cursor, limit: PAGE_SIZE - schedules.length };
    const { nextAfter, ...page } = await jobApi.listSchedules(request, { signal });
    schedules.push(...page.schedules);
    if (nextAfter === undefined || schedules.length >= PAGE_SIZE || calls === CALLS_MAX)
      return { schedules, after, nextAfter, atMs: Date.now() };
    cursor = nextAfter;
  }
}
