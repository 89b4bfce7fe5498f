/** The list of a queue's workers. */
import { type ReactNode, useState } from "react";
import type { WorkerList } from "../../api/worker-lists.ts";
import { LoadError } from "../../components/notice.tsx";
import { plural } from "../../text/format.ts";
import { WorkerTable } from "../workers/worker-table.tsx";

const ROWS_SHOWN = 10;

/** Lists the workers that hold a message or have recently asked for one. */
export function Workers({ value, problem }: WorkerList): ReactNode {
  const [showsAll, setShowsAll] = useState(false);
  if (value === undefined && problem === undefined) return null;
  const { workers = [], hasMore } = value ?? {};
  const shown = showsAll ? workers : workers.slice(0, ROWS_SHOWN);
  return (
    <section className="panel" aria-labelledby="workers">
      <div className="panel__head">
        <h2 id="workers">Workers</h2>
        {shown.length < workers.length && (
          <button type="button" className="button button--small" onClick={() => setShowsAll(true)}>
            Show all {plural(workers.length, "worker")}
          </button>
        )}
      </div>
      {problem !== undefined && <LoadError problem={problem} />}
      <WorkerTable workers={shown} />
      {hasMore && <p className="quiet">The queue has workers that are not listed.</p>}
      {hasMore === false && workers.length === 0 && (
        <p className="quiet">No worker has asked for messages recently.</p>
      )}
    </section>
  );
}
