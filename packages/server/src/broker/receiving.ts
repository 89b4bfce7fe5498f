/** Receives: what is asked, how long it waits, and what is given back when nobody sees the answer. */

import type { Crc32, GroupId, MonotonicMs } from "@kqueuey/base";
import { ByteWriter } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { GrantedOutcome } from "@kqueuey/queue";
import { encodeReceive } from "@kqueuey/queue";
import { type Granted, giveBackCommand, receiveTerms } from "@kqueuey/replica";
import type { CallContext, Delivery, ReceiveOptions } from "./broker.ts";
import type { CallSignal } from "./call-signal.ts";
import { makeDelivery } from "./delivery.ts";
import { callEngine, queueNotFound, rejectionError, unexpectedReply } from "./engine-call.ts";
import { keyOf } from "./fifo-messages.ts";
import type { QueueCalls } from "./queue-calls.ts";
import type { QueueLocation } from "./queue-directory.ts";
import { ReceiveContents } from "./request-ids.ts";

export interface ReceivingPorts {
  readonly crc32: Crc32;
  monotonicMs(): MonotonicMs;
  /** Calls `run` once, so many ms from now. The host's timers by default. */
  after?(delayMs: number, run: () => void): void;
  /** The node is about to go: nobody is to wait here for long. Never by default. */
  isStopping?(): boolean;
}

/** How often a poll looks again whether so many messages are still in flight. */
const FULL_PAUSE_MS = 1_000;
/** Most bytes of bodies in one answer when the caller sets no limit. */
const RECEIVE_BYTES_DEFAULT = 4 * 1024 * 1024;

/** What is asked again and again until there is an answer, or its time is over. */
interface Poll {
  readonly queue: string;
  readonly place: QueueLocation;
  readonly command: Uint8Array;
  /** When the call came; its queue may have been deleted and made again since. */
  readonly startedMs: MonotonicMs;
  readonly signal: CallSignal;
}

/** How long a poll waits, and the terms by which that is so when the caller did not say. */
interface Patience {
  readonly waitMs: number;
  readonly terms: number | undefined;
}

export class Receiving {
  readonly #calls: QueueCalls;
  readonly #ports: ReceivingPorts;
  readonly #contents = new ReceiveContents();

  constructor(calls: QueueCalls, ports: ReceivingPorts) {
    this.#calls = calls;
    this.#ports = ports;
  }

  async receive(caller: CallContext, queue: string, options: ReceiveOptions): Promise<Delivery> {
    const { bytes: secret, receipts } = this.#calls.secret.get();
    const startedMs = this.#ports.monotonicMs();
    return this.#calls.onPresentQueue(caller, queue, async (place, context) => {
      const writer = new ByteWriter(64);
      encodeReceive(writer, {
        requestId: this.#calls.ids.make(context, "receive", queue, (crc) =>
          this.#contents.of(options, crc),
        ),
        queueId: place.queueId,
        limit: options.maxMessages,
        maxBytes: options.maxBytes ?? RECEIVE_BYTES_DEFAULT,
        visibilityTimeoutMs: options.visibilityTimeoutMs,
        inFlightMax: options.inFlightMax,
        attemptKey: options.attemptId === undefined ? undefined : keyOf(options.attemptId),
      });
      const { group } = place;
      const command = writer.view();
      const poll = { queue, place, command, startedMs, signal: context.signal };
      const granted = await this.#poll(poll, await this.#patience(poll, options.waitMs));
      return makeDelivery(granted, {
        group,
        secret,
        receipts,
        crc32: this.#ports.crc32,
        clusterNow: () => this.#calls.engine.clusterNow(group, this.#ports.monotonicMs()),
        nameOf: (id) => this.#calls.directory.nameOf(id),
        released: (records) => this.#calls.engine.released(records),
        undo: (grant) => this.#undo(group, grant),
      });
    });
  }

  async #patience({ queue, place, signal }: Poll, waitMs: number | undefined): Promise<Patience> {
    if (waitMs !== undefined) return { waitMs, terms: undefined };
    const attributes =
      this.#calls.directory.localAttributes(place) ??
      (await this.#calls.directory.attributesAtLeader(queue, place, signal));
    return { waitMs: attributes.receiveWaitMs, terms: receiveTerms(attributes) };
  }

  /**
   * Asks until there is an answer that is no refusal, or the wait is over. A poll whose queue has messages, and as
   * many in flight as may be, waits here: the leader wakes polls for messages, and those are there.
   */
  async #poll(poll: Poll, patience: Patience): Promise<Granted> {
    const { place, queue, command, startedMs, signal } = poll;
    let { waitMs, terms } = patience;
    let isLast = false;
    for (;;) {
      const endMs = isLast ? 0 : startedMs + waitMs;
      const leftMs = Math.max(0, Math.round(endMs - this.#ports.monotonicMs()));
      const request = { kind: "receive", command, waitMs: leftMs, terms, caller: signal } as const;
      const reply = await callEngine(this.#calls.engine, place.group, request);
      if (reply.kind === "granted") return reply;
      if (reply.kind === "described") {
        // The queue's own wait is another one by now.
        if (reply.view === undefined) throw queueNotFound(queue);
        waitMs = reply.view.attributes.receiveWaitMs;
        terms = receiveTerms(reply.view.attributes);
        continue;
      }
      if (reply.kind !== "outcome" || reply.outcome.kind !== "refused")
        throw unexpectedReply(reply);
      const { reason } = reply.outcome;
      const error = rejectionError(reason, queue);
      if (reason !== "in-flight-limit" || waitMs === 0) throw error;
      if (leftMs === 0) throw new KQueueyError(error.code, error.message, { details: { waitMs } });
      await this.#pause(Math.min(leftMs, FULL_PAUSE_MS));
      // The engine ends the polls that wait there, and knows nothing of this one.
      isLast = this.#ports.isStopping?.() === true;
    }
  }

  #pause(ms: number): Promise<void> {
    const { after = hostTimer } = this.#ports;
    return new Promise((resolve) => after(ms, resolve));
  }

  /** Best effort: if this node cannot reach the leader the lease runs out by itself. */
  #undo(group: GroupId, grant: GrantedOutcome): void {
    const command = giveBackCommand(grant);
    this.#calls.engine.call(group, { kind: "command", command }, () => undefined);
  }
}

/** A server that is done need not wait for it. */
function hostTimer(delayMs: number, run: () => void): void {
  setTimeout(run, delayMs).unref();
}
