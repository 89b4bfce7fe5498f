/** Leads to the dead letters that remain after a queue has gained a named dead-letter queue. */
import { type DescribeQueueResponse, managedQueueNameOf } from "@kqueuey/contract";
import { type ReactNode, useCallback } from "react";
import { inspectApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { Link } from "../../components/link.tsx";
import { plural } from "../../text/format.ts";

const REFRESH_MS = 30_000;

/** Links to those dead letters, if there are any, because no list shows the managed queue that stores them. */
export function EarlierDeadLetters({
  description,
}: {
  readonly description: DescribeQueueResponse;
}): ReactNode {
  const holder = managedQueueNameOf(description.queue);
  // Unless the queue has a named dead-letter queue, the tab itself lists them.
  const isListed = (description.attributes?.deadLetter?.queue ?? holder) === holder;
  const load = useCallback(
    async (signal: AbortSignal) =>
      isListed ? undefined : await inspectApi.listQueueStats({ queues: [holder] }, { signal }),
    [holder, isListed],
  );
  const total = usePolling(load, REFRESH_MS).value?.queues[0]?.available ?? 0;
  if (total === 0) return null;
  return (
    <p>
      This queue still has{" "}
      <Link to={{ page: "queue", queue: holder, tab: "dead-letters" }}>
        {plural(total, "dead letter")}
      </Link>{" "}
      from its earlier settings.
    </p>
  );
}
