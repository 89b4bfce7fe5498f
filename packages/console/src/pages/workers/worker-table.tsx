/** The table of workers, which the Workers page and the queue page share. */
import {
  escapeDisplayControls,
  type QueueWorker,
  type RunningJob,
  stateOfWorker,
} from "@kqueuey/contract";
import type { ReactNode } from "react";
import type { WorkerLists } from "../../api/worker-lists.ts";
import { Link } from "../../components/link.tsx";
import { ScrollableTable } from "../../components/scrollable-table.tsx";
import { age, count, duration, plural } from "../../text/format.ts";

const COLUMNS = ["Worker", "State", "Host", "Running", "Oldest job", "Recent failures"];

interface WorkerTableProps {
  readonly workers: readonly QueueWorker[];
  /** The worker list of each queue, which supplies the per-queue counts of workers that serve several queues. */
  readonly lists?: WorkerLists;
}

/** Shows one row per worker. */
export function WorkerTable({ workers, lists }: WorkerTableProps): ReactNode {
  if (workers.length === 0) return null;
  return (
    <ScrollableTable className="groups workers">
      <thead>
        <tr>
          {COLUMNS.map((title) => (
            <th key={title} scope="col">
              {title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>{workers.map((worker) => rowOf(worker, lists))}</tbody>
    </ScrollableTable>
  );
}

/** Shows for how long a job has been running, as a link to its page. */
export function JobLink({ queue, messageId: id, runningMs }: RunningJob): ReactNode {
  const time = duration(Number(runningMs));
  return id === "" ? time : <Link to={{ page: "message", queue, id }}>{time}</Link>;
}

function rowOf(worker: QueueWorker, lists: WorkerLists | undefined): ReactNode {
  const { name, queues, startedAgoMs, aborted, oldestJob, recentFailures } = worker;
  const state = stateOfWorker(worker);
  const partOf = (queue: string): QueueWorker | undefined =>
    queues.length === 1
      ? worker
      : lists?.get(queue)?.value?.workers.find((each) => each.name === name);
  return (
    <tr key={name}>
      <th scope="row">
        <code>{escapeDisplayControls(name)}</code>
        <small>seen {age(Number(worker.lastSeenAgoMs))} ago</small>
      </th>
      <td data-label="State">
        <span className={state === "busy" || state === "idle" ? "tag" : "tag tag--warn"}>
          {state}
        </span>
        {state === "silent" && <small>holds a job, but may have stopped</small>}
        {aborted > 0 && <small>{plural(aborted, "slot")} held after cancellation</small>}
      </td>
      <td data-label="Host">
        {escapeDisplayControls(worker.host) || "unknown"}
        {startedAgoMs !== undefined && <small>started {age(Number(startedAgoMs))} ago</small>}
      </td>
      <td data-label="Running">
        {queues.map((queue) => (
          <div key={queue}>
            <Link to={{ page: "queue", queue, tab: "now" }}>{queue}</Link> {loadOf(partOf(queue))}
          </div>
        ))}
      </td>
      <td data-label="Oldest job">{oldestJob === undefined ? "–" : <JobLink {...oldestJob} />}</td>
      <td data-label="Recent failures">
        {recentFailures === 0 ? "–" : <strong className="alarm">{count(recentFailures)}</strong>}
        {recentFailures > 0 && <small>{escapeDisplayControls(worker.lastFailure)}</small>}
      </td>
    </tr>
  );
}

function loadOf(worker: QueueWorker | undefined): string {
  return [worker?.running ?? [], worker?.concurrency ?? []].flat().map(count).join(" of ");
}
