/** Implements receive: builds the command, long-polls, and undoes the leases if the response is never delivered. */

import type { Crc32, GroupId, MonotonicMs } from "@kqueuey/base";
import { ByteWriter } from "@kqueuey/base";
import { KQueueyError, SPREAD_LEASE_MS_MIN } from "@kqueuey/contract";
import type { GrantedOutcome } from "@kqueuey/queue";
import { commandForPartition, encodeReceive } from "@kqueuey/queue";
import { type Granted, receivePrecondition, undoGrantCommand } from "@kqueuey/replica";
import { sleep } from "../../host/host-port.ts";
import type { CallContext, Delivery, ReceiveOptions } from "../broker.ts";
import {
  callEngine,
  queueNotFound,
  rejectionError,
  unexpectedReply,
} from "../calls/engine-call.ts";
import type { MessageCalls } from "../calls/queue-calls.ts";
import type { QueueLocation } from "../calls/queue-directory.ts";
import { isFirstTryAt, ReceiveContents } from "../calls/request-ids.ts";
import { keyOf } from "../messages/fifo-messages.ts";
import { makeDelivery } from "./delivery.ts";
import { reportHoldersOf, startReport, workerOf } from "./worker-reports.ts";

/** The checksum, clock and timer that `Receiver` uses. */
export interface ReceiverDeps {
  readonly crc32: Crc32;
  /** Returns true while the node is shutting down, so that polls stop waiting. */
  isStopping(): boolean;
}

/** Retry interval of a long poll while the queue is at its in-flight limit. */
const IN_FLIGHT_RETRY_MS = 1_000;
/** The limit on body bytes per response if the caller sets none. */
const RECEIVE_BYTES_DEFAULT = 4 * 1024 * 1024;
/**
 * The room in a response for what the state machine does not count in a message's size. The id, receipt, times and
 * failure reason take about 600 bytes. A topic's envelope also excludes the trace header, the group id and the key.
 */
const DELIVERY_OVERHEAD_BYTES = 2_560;

/** A receive request that is retried until it gets messages or its wait time elapses. */
interface Poll {
  readonly context: CallContext;
  readonly queue: string;
  readonly location: QueueLocation;
  readonly command: Uint8Array;
  readonly isFirstTry: boolean;
  /** When the call arrived. The queue may have been deleted and recreated since then. */
  readonly startedMs: MonotonicMs;
  readonly role: ReceiveOptions["pollRole"];
}

/**
 * How long a poll waits. If the time is the queue's default from the local replica, the precondition lets the leader
 * detect that this value is stale.
 */
interface WaitTime {
  readonly waitMs: number;
  readonly precondition: number | undefined;
}

/** Serves the broker's receive call. */
export class Receiver {
  readonly #calls: MessageCalls;
  readonly #deps: ReceiverDeps;
  readonly #contents = new ReceiveContents();

  constructor(calls: MessageCalls, deps: ReceiverDeps) {
    this.#calls = calls;
    this.#deps = deps;
  }

  async receive(caller: CallContext, queue: string, options: ReceiveOptions): Promise<Delivery> {
    const { bytes: secret, receipts } = this.#calls.secret.get();
    const startedMs = this.#calls.host.monotonicMs();
    const claimsLastAttempts = options.claimsLastAttempts === true;
    // A FIFO receive is not limited, because it takes whole message groups.
    const hasRole =
      options.pollRole === "replay" || (options.pollRole !== undefined && !queue.endsWith(".fifo"));
    const role = hasRole ? options.pollRole : undefined;
    return this.#calls.onCurrentQueue(caller, queue, async (location, context) => {
      if (options.report !== undefined) {
        for (const holder of reportHoldersOf(location, options))
          startReport(this.#calls.engine, context, holder, options);
      }
      const writer = new ByteWriter(64);
      encodeReceive(writer, {
        requestId: this.#calls.ids.make(context, "receive", queue, (crc) =>
          this.#contents.of(options, crc),
        ),
        queueId: location.queueId,
        limit: options.maxMessages,
        maxBytes: byteBudgetOf(options),
        visibilityTimeoutMs: options.visibilityTimeoutMs,
        inFlightMax: options.inFlightMax,
        attemptKey: options.attemptId === undefined ? undefined : keyOf(options.attemptId),
        worker: workerOf(caller, options),
        claimsLastAttempts,
      });
      const command = writer.view();
      const isFirstTry = isFirstTryAt(location.group, context);
      const poll = { context, queue, location, command, isFirstTry, startedMs, role };
      let granted: Granted;
      try {
        granted = await this.#poll(poll, await this.#waitTime(poll, options.waitMs));
      } catch (error) {
        if (context.isFirstReceive === true && context.signal.aborted)
          await this.#confirmCancellation(poll);
        throw error;
      }
      const { group = location.group } = granted;
      const isSoleAttempt = context.requestId === undefined && options.attemptId === undefined;
      const attributes = this.#calls.directory.localAttributes(location);
      return makeDelivery(granted, {
        discardsStacks: attributes !== undefined && attributes.jobs?.historyMs === undefined,
        hasShortLeases:
          attributes !== undefined && attributes.visibilityTimeoutMs < SPREAD_LEASE_MS_MIN,
        group,
        isSoleAttempt,
        claimsLastAttempts,
        isFifo: queue.endsWith(".fifo"),
        secret,
        receipts,
        usesSqsHandles: options.usesSqsHandles === true,
        crc32: this.#deps.crc32,
        clusterNow: () => this.#calls.engine.clusterNow(group, this.#calls.host.monotonicMs()),
        nameOf: (id) => this.#calls.directory.nameOf(id),
        released: (records) => this.#calls.engine.released(records),
        undo: (grant) => this.#undo(group, grant, isSoleAttempt ? context : undefined),
      });
    });
  }

  /**
   * Throws OUTCOME_UNKNOWN if a cancelled receive has leased messages. This node undoes such leases when it hears of
   * them, but it never does if their leader has failed. The client then repeats the request id and releases them.
   */
  async #confirmCancellation({ location, command }: Poll): Promise<void> {
    const questions = (location.partitions ?? [location]).map(async ({ group, queueId }) => {
      const reply = await callEngine(this.#calls.engine, group, {
        kind: "knowsReceive",
        command: commandForPartition(command, queueId),
        caller: undefined,
      });
      if (reply.kind === "known" && reply.isKnown) {
        throw new KQueueyError(
          "OUTCOME_UNKNOWN",
          "the receive leased messages before it was cancelled: repeat its request id to get those that remain leased",
        );
      }
    });
    await Promise.all(questions);
  }

  async #waitTime(
    { queue, location, context }: Poll,
    waitMs: number | undefined,
  ): Promise<WaitTime> {
    if (waitMs !== undefined) return { waitMs, precondition: undefined };
    const attributes =
      this.#calls.directory.localAttributes(location) ??
      (await this.#calls.directory.attributesAtLeader(queue, location, context.signal));
    return { waitMs: attributes.receiveWaitMs, precondition: receivePrecondition(attributes) };
  }

  /**
   * Retries until the receive is granted or the wait time elapses. A poll at the in-flight limit waits here and not at
   * the leader, because the leader wakes polls only when messages arrive, and this queue already has messages.
   */
  async #poll(poll: Poll, waitTime: WaitTime): Promise<Granted> {
    const { context, location, queue, command, startedMs } = poll;
    let { waitMs, precondition } = waitTime;
    let isLast = false;
    for (;;) {
      const endMs = isLast ? 0 : startedMs + waitMs;
      const leftMs = Math.max(0, Math.round(endMs - this.#calls.host.monotonicMs()));
      const request = {
        kind: "receive",
        command,
        waitMs: leftMs,
        precondition,
        role: poll.role,
        isFirstTry: poll.isFirstTry,
        isRetry: context.isRetry,
        caller: context.signal,
      } as const;
      const reply = await this.#calls.callMessages(context, location.group, request);
      if (reply.kind === "granted") return reply;
      if (reply.kind === "described") {
        // The queue's receive wait time has changed.
        if (reply.view === undefined) throw queueNotFound(queue);
        waitMs = reply.view.attributes.receiveWaitMs;
        precondition = receivePrecondition(reply.view.attributes);
        continue;
      }
      if (reply.kind !== "outcome" || reply.outcome.kind !== "rejected")
        throw unexpectedReply(reply);
      const { reason } = reply.outcome;
      const error = rejectionError(reason, queue);
      const isWaitOver =
        reason === "queue-deleted" || (reason === "in-flight-limit" && leftMs === 0);
      // The detail `waitMs` marks an error that ended a wait, which the SQS API reports as an empty response.
      if (isWaitOver && waitMs > 0) {
        throw new KQueueyError(error.code, error.message, { details: { waitMs } });
      }
      if (reason !== "in-flight-limit" || waitMs === 0) throw error;
      await this.#pause(Math.min(leftMs, IN_FLIGHT_RETRY_MS));
      // At shutdown the engine ends the long polls that wait inside it. This poll waits here instead, so it must check
      // for shutdown itself.
      isLast = this.#deps.isStopping();
    }
  }

  #pause(ms: number): Promise<void> {
    return sleep(this.#calls.host, ms);
  }

  /**
   * Undoes the leases of an undelivered response. If this node cannot reach the leader, the leases simply expire.
   *
   * A new leader refuses, because its predecessor may have given the leases to a retry. If the call can have none,
   * this node then returns them in the name of their `soleHolder`, as a client would.
   */
  #undo(group: GroupId, grant: GrantedOutcome, soleHolder: CallContext | undefined): void {
    const { engine, ids } = this.#calls;
    engine.call(group, { kind: "command", command: undoGrantCommand(grant) }, (reply) => {
      const isRefused = reply.kind === "outcome" && reply.outcome.kind === "rejected";
      if (!isRefused || soleHolder === undefined) return;
      const command = undoGrantCommand(grant, ids.make(soleHolder, "undelivered", ""));
      engine.call(group, { kind: "command", command }, () => undefined);
    });
  }
}

/** Returns the limit on the stored size of the messages that one receive leases. */
function byteBudgetOf(options: ReceiveOptions): number {
  const { maxMessages, maxBytes = RECEIVE_BYTES_DEFAULT, responseBytesMax } = options;
  if (responseBytesMax === undefined) return maxBytes;
  return Math.min(maxBytes, responseBytesMax - maxMessages * DELIVERY_OVERHEAD_BYTES);
}
