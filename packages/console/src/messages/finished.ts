/** Describes finished messages and the history that holds their records. */
import type { FinishedDetails, HistoryCoverage } from "@kqueuey/contract";
import { duration, elapsed, plural, timestamp } from "../text/format.ts";

/** Names the way in which a message finished. */
export function outcomeOf({ outcome }: FinishedDetails): string {
  return outcome === "dead" ? "dead-lettered" : outcome;
}

/** Says how long a message waited and ran, and on which worker. */
export function describeRun({ waitMs, runMs, worker }: FinishedDetails): string {
  const waited = `waited ${elapsed(Number(waitMs))}`;
  if (runMs === undefined) return waited;
  return `${waited} and ran ${elapsed(Number(runMs))}${worker ? ` on ${worker}` : ""}`;
}

/** Lists the attempts of a finished message if they are remarkable, and its runs that used no attempt. */
export function describeAttempts(
  { outcome, wasRunning, postponements, interruptions }: FinishedDetails,
  receiveCount: number,
): readonly string[] {
  const attempts = receiveCount > 1 ? [plural(receiveCount, "attempt")] : [];
  return [
    ...(wasRunning ? [`${outcome} during attempt ${receiveCount}`] : attempts),
    ...(postponements > 0 ? [plural(postponements, "postponement")] : []),
    ...(interruptions > 0 ? [plural(interruptions, "interruption")] : []),
  ];
}

/** Says how far back a history reaches. */
export function describeCoverage({ sinceMs, evicted }: HistoryCoverage, nowMs: number): string {
  const reach = `The history reaches back ${duration(nowMs - Number(sinceMs))}, to ${timestamp(Number(sinceMs))}.`;
  if (evicted === 0n) return reach;
  return `${reach} Its size limit has removed ${plural(Number(evicted), "older record")}.`;
}
