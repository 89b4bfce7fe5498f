/** The failed attempts of a message, with their errors and stack traces. */
import { escapeDisplayControls, type FailedAttempt } from "@kqueuey/contract";
import { type ReactNode, useEffect, useState } from "react";
import { inspectApi } from "../api/clients.ts";
import { timestamp } from "../text/format.ts";

/** The attempts of one message. */
export interface AttemptListProps {
  /** The queue in which the message failed, which for a dead letter is its source. */
  readonly queue: string;
  readonly messageId: string;
  readonly attempts: readonly FailedAttempt[];
}

/** Lists the attempts newest first, with one row for a repeated error. It renders nothing if there are none. */
export function AttemptList(props: AttemptListProps): ReactNode {
  const traced = useTracedAttempt(props);
  if (props.attempts.length === 0) return null;
  const attempts = props.attempts.map((each) =>
    each.number === traced?.number && each.failedAtMs === traced.failedAtMs
      ? { ...each, ...traced }
      : each,
  );
  return (
    <ol className="rows">
      {mergeRepeats(attempts)
        .toReversed()
        .map(({ firstNumber, number, failedAtMs, failure, stack, worker, isBeforeRedrive }) => (
          <li key={`${number} ${failedAtMs}`}>
            <strong>
              {firstNumber === number ? `Attempt ${number}` : `Attempts ${firstNumber}–${number}`}
              {isBeforeRedrive && " before the redrive"}
            </strong>
            <span className="quiet">{timestamp(Number(failedAtMs))}</span>
            {worker !== undefined && (
              <span className="quiet">on {escapeDisplayControls(worker)}</span>
            )}
            <code className="rows__error">
              {escapeDisplayControls(failure || "No reason was reported")}
            </code>
            {stack && (
              <pre className="stack">{escapeDisplayControls(stack.replace(/^ +at /gm, "at "))}</pre>
            )}
          </li>
        ))}
    </ol>
  );
}

/** The latest of several consecutive attempts with the same error and worker. */
type AttemptRow = FailedAttempt & { readonly firstNumber: number };

function mergeRepeats(attempts: readonly FailedAttempt[]): readonly AttemptRow[] {
  const rows: AttemptRow[] = [];
  for (const attempt of attempts) {
    const last = rows.at(-1);
    const isSame = last?.failure === attempt.failure && last.worker === attempt.worker;
    if (
      isSame &&
      last.isBeforeRedrive === attempt.isBeforeRedrive &&
      last.number + 1 === attempt.number
    )
      rows[rows.length - 1] = { ...last, ...attempt, stack: attempt.stack || last.stack };
    else rows.push({ ...attempt, firstNumber: attempt.number });
  }
  return rows;
}

/** Loads the attempt that has a stack trace. Traces are in the queue's history, which a peek at a live message omits. */
function useTracedAttempt({
  queue,
  messageId,
  attempts,
}: AttemptListProps): FailedAttempt | undefined {
  const [traced, setTraced] = useState<FailedAttempt>();
  const untracedAtMs = attempts.some(({ stack }) => stack)
    ? undefined
    : attempts.at(-1)?.failedAtMs;
  useEffect(() => {
    if (untracedAtMs === undefined) return undefined;
    const loading = new AbortController();
    inspectApi.explainMessage({ queue, messageId }, { signal: loading.signal }).then(
      ({ job, record }) =>
        setTraced(
          [job, record?.job].flatMap((each) => each?.attempts ?? []).find(({ stack }) => stack),
        ),
      // The errors are still worth showing if the source queue is gone or hidden.
      () => undefined,
    );
    return () => loading.abort();
  }, [queue, messageId, untracedAtMs]);
  return traced;
}
