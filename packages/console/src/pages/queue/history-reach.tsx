/** Shows how far back a queue's history really reaches, which its size limit can make far shorter than its setting. */
import { type ReactNode, useCallback, useState } from "react";
import { inspectApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { describeCoverage } from "../../messages/finished.ts";

const REFRESH_MS = 15_000;

/** Renders one sentence, or nothing if the access key may not read the history. */
export function HistoryReach({ queue }: { readonly queue: string }): ReactNode {
  // Every refusal is audited, so the calls stop after the first one.
  const [isDenied, setDenied] = useState(false);
  const load = useCallback(
    async (signal: AbortSignal) => {
      if (isDenied) return undefined;
      const request = { queue, state: "finished", limit: 1, bodyBytes: 0 };
      const { history } = await inspectApi.peekMessages(request, { signal });
      return history && describeCoverage(history, Date.now());
    },
    [queue, isDenied],
  );
  const { value, problem } = usePolling(load, REFRESH_MS);
  if (problem?.kind === "denied" && !isDenied) setDenied(true);
  return value && <p className="quiet panel__foot">{value}</p>;
}
