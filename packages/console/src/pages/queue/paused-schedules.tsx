/** The notice on a queue's page about its paused schedules. */
import { formatNames } from "@kqueuey/contract";
import { type ReactNode, useCallback } from "react";
import { jobApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { Notices } from "../../components/notice.tsx";
import type { Finding } from "../../health/findings.ts";

const REFRESH_MS = 10_000;

/** Names the paused schedules on the first page of the queue's schedules. */
export function PausedSchedules({ queue }: { readonly queue: string }): ReactNode {
  const load = useCallback(
    (signal: AbortSignal) => jobApi.listSchedules({ queue }, { signal }),
    [queue],
  );
  const { schedules = [] } = usePolling(load, REFRESH_MS).value ?? {};
  const names = schedules.filter(({ isPaused }) => isPaused).map(({ name }) => name);
  const finding: Finding = {
    severity: "info",
    title: `Paused schedules: ${formatNames(names)}`,
    advice: "A paused schedule sends nothing until you resume it.",
    route: { page: "queue", queue, tab: "schedules" },
  };
  return names.length > 0 && <Notices findings={[finding]} />;
}
