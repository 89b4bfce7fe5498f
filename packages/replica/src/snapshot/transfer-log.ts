/** Logs the start and the end of a snapshot transfer, on the sender and on the receiver. */
import type { NodeEvents } from "../api/node-config.ts";

/** Logs the end of a transfer. `why` is the reason for a failure, or undefined after a success. */
export type LogTransferEnd = (why: string | undefined, nowMs: number) => void;

const EVENTS = {
  send: { start: "snapshot.sending", end: "snapshot.sent" },
  receive: { start: "snapshot.receiving", end: "snapshot.installed" },
} as const;

/** Logs the start of a transfer, and returns the function that logs its end. `fields` appear in both lines. */
export function logTransfer(
  log: NodeEvents["log"],
  side: keyof typeof EVENTS,
  fields: Readonly<Record<string, number>>,
  startMs: number,
): LogTransferEnd {
  log("info", EVENTS[side].start, fields);
  return (why, nowMs) => {
    const lastedMs = Math.max(0, Math.round(nowMs - startMs));
    if (why === undefined) log("info", EVENTS[side].end, { ...fields, lastedMs });
    else log("warn", "snapshot.abandoned", { ...fields, lastedMs, why });
  };
}
