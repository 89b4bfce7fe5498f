/** The receives in progress at a replica, indexed so that a retry finds its original attempt. */

import { type MonotonicMs, RecentMap, TransientMap } from "@kqueuey/base";
import { type QueueId, requestIdBytes } from "@kqueuey/queue";
import type { Ticket } from "../api/ticket.ts";
import type { Waiter } from "./waiters.ts";

const REPLACED_MAX = 10_000;

/** A receive that has not been replied to yet. */
export interface Receive {
  /** The ticket of the request's latest attempt. */
  ticket: Ticket;
  readonly command: Uint8Array;
  readonly maxMessages: number;
  /** Identifies all attempts of one request. Undefined if the command has no request id or attempt key. */
  readonly requestKey: string | undefined;
  /** The wait deadline of the latest attempt. */
  untilMs: MonotonicMs;
  waiter: Waiter;
  /** The name that the worker gave, or else its access key and address. */
  readonly worker: string;
}

/**
 * The receives that have not been replied to yet. The replica keeps one registry across periods of leadership, because
 * a body read can outlast a step-down. A retry after a re-election must still attach to that receive, and its serial
 * must not be reused.
 */
export class ReceiveRegistry {
  readonly bySerial: TransientMap<number, Receive> = new TransientMap();
  readonly byRequest: TransientMap<string, Receive> = new TransientMap();
  /**
   * The keys of the receives whose earlier attempts may still wait at other nodes. After a retry or a cancellation, the
   * `first` attempt at a partition must lease nothing. After a replay, that holds for `all` attempts.
   */
  readonly replaced: RecentMap<string, "first" | "all"> = new RecentMap(REPLACED_MAX);
  #serial = 0;

  /** Returns an unused serial, starting at 1. */
  nextSerial(): number {
    this.#serial += 1;
    return this.#serial;
  }
}

/** Returns a map key from the attempt key or else the request id, or undefined if the command has neither. */
export function requestKeyOf(
  command: Uint8Array,
  of: { readonly queue: QueueId; readonly attempt: Uint8Array | undefined },
): string | undefined {
  const { queue, attempt } = of;
  if (attempt !== undefined) return `attempt ${queue} ${textOf(attempt)}`;
  const id = requestIdBytes(command);
  return id === undefined ? undefined : textOf(id);
}

/** Packs bytes into a string, two per character. */
function textOf(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += 2) {
    text += String.fromCharCode((bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8));
  }
  return text;
}
