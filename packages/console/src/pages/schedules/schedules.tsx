/** The schedules tab of the queue page. */

import type { DescribeQueueResponse } from "@kqueuey/contract";
import { type ReactNode, useCallback, useState } from "react";
import { jobApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { Icon } from "../../components/icon.tsx";
import { IfMayChange } from "../../components/if-may-change.tsx";
import { Empty, LoadError, Loading } from "../../components/notice.tsx";
import { Pager } from "../../components/pager.tsx";
import { SearchField } from "../../components/search-field.tsx";
import { ScheduleDialog } from "./schedule-dialog.tsx";
import { ScheduleRow } from "./schedule-row.tsx";

const PAGE_SIZE = 20;

interface SchedulesProps {
  readonly description: DescribeQueueResponse;
  readonly onChange: () => void;
}

/** Lists a queue's schedules. */
export function Schedules({ description, onChange }: SchedulesProps): ReactNode {
  const { queue } = description;
  const [isCreating, setCreating] = useState(false);
  const [typed, setTyped] = useState("");
  const name = typed.trim();
  // Each page that the user has turned to adds its cursor, so that the user can turn back.
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const after = name === "" ? (cursors.at(-1) ?? "") : "";
  const load = useCallback(
    async (signal: AbortSignal) => {
      const page = await jobApi.listSchedules({ queue, after, name, limit: PAGE_SIZE }, { signal });
      return { page, after, atMs: Date.now() };
    },
    [queue, after, name],
  );
  const { value, problem, refresh } = usePolling(load);
  if (value === undefined) return <Loading text="Loading schedules …" problem={problem} />;
  const { schedules, nextAfter } = value.page;
  const isPaged = nextAfter !== undefined || cursors.length > 0;
  const isFindable = isPaged || name !== "" || (description.jobs?.schedules ?? 0) > PAGE_SIZE;
  const changed = (): void => {
    refresh();
    onChange();
  };
  const shared = { queue, description, onChange: changed };
  return (
    <section className="panel" aria-label="Schedules">
      <div className="panel__head">
        {isFindable ? (
          <SearchField label="Find by full name" value={typed} onChange={setTyped} />
        ) : (
          <p className="quiet">Times are shown in your time zone.</p>
        )}
        <IfMayChange>
          <button type="button" className="button" onClick={() => setCreating(true)}>
            <Icon name="plus" />
            New schedule
          </button>
        </IfMayChange>
      </div>
      {problem !== undefined && <LoadError problem={problem} />}
      {schedules.length === 0 && (
        <Empty title={isFindable ? "No schedule was found" : "This queue has no schedules"}>
          <p>A schedule sends a message at calendar times or at a fixed interval.</p>
        </Empty>
      )}
      {schedules.map((schedule) => (
        <ScheduleRow key={schedule.name} schedule={schedule} nowMs={value.atMs} {...shared} />
      ))}
      {isPaged && name === "" && (
        <Pager
          cursors={cursors}
          nextAfter={value.after === after ? nextAfter : undefined}
          onChange={setCursors}
        />
      )}
      <ScheduleDialog {...shared} isOpen={isCreating} onClose={() => setCreating(false)} />
    </section>
  );
}
