/** Identifies this process in the history, the statistics and the list of workers of a queue. */
import { hostname } from "node:os";
import type { Transport } from "../api/transport.ts";
import { simulatedProcessOf } from "./simulated-process.ts";

/** The process that owns a client. */
export interface ProcessIdentity {
  readonly name: string;
  readonly host: string;
  /** When the process started, on the client's clock. */
  readonly startedMs: number;
}

/** A simulated process starts with its client, and its host is the part of its name before any colon. */
export function processIdentityOf(transport: Transport): ProcessIdentity {
  const nowMs = transport.timers.nowMs();
  const name = simulatedProcessOf(transport);
  if (name !== undefined) return { name, host: name.replace(/:.*/, ""), startedMs: nowMs };
  const host = hostname();
  return { name: `${host}:${process.pid}`, host, startedMs: nowMs - process.uptime() * 1_000 };
}
