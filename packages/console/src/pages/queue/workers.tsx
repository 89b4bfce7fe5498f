/** The list of a queue's workers. */
import { escapeDisplayControls } from "@kqueuey/contract";
import { type ReactNode, useCallback, useEffect, useState } from "react";
import { inspectApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { LoadError } from "../../components/notice.tsx";
import { age, plural } from "../../text/format.ts";

const REFRESH_MS = 5_000;
const ROWS_SHOWN = 10;

interface WorkersProps {
  readonly queue: string;
  readonly onDenied: () => void;
}

/** Lists the workers that hold a message or have recently asked for one. */
export function Workers({ queue, onDenied }: WorkersProps): ReactNode {
  const load = useCallback(
    (signal: AbortSignal) => inspectApi.listWorkers({ queue }, { signal }),
    [queue],
  );
  const { value, problem } = usePolling(load, REFRESH_MS);
  const [showsAll, setShowsAll] = useState(false);
  useEffect(() => {
    if (problem?.kind === "denied") onDenied();
  }, [problem, onDenied]);
  if (value === undefined) return null;
  const { workers, hasMore } = value;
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
      <ul className="rows">
        {shown.map(({ name, isBusy, lastSeenAgoMs }) => (
          <li key={name}>
            <code>{escapeDisplayControls(name)}</code>
            <span className={isBusy ? "tag tag--strong" : "tag"}>{isBusy ? "busy" : "idle"}</span>
            <span className="quiet rows__end">seen {age(Number(lastSeenAgoMs))} ago</span>
          </li>
        ))}
      </ul>
      {hasMore && <p className="quiet">The queue has workers that are not listed.</p>}
      {!hasMore && workers.length === 0 && (
        <p className="quiet">No worker has asked for messages recently.</p>
      )}
    </section>
  );
}
