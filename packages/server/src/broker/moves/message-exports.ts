/**
 * Reads whole messages without receiving them, and removes them once the caller has stored them elsewhere.
 *
 * A page comes from one partition, and the partitions follow each other in the order of their ids. Cursors and handles
 * are numbers joined by dots, of which the first is that id. They need no signature, because they can only select a
 * partition of the queue for which the call was authorized.
 */

import { ByteWriter, must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { encodeRemoveMessages, messageId, type Removal, readBodyRecord } from "@kqueuey/queue";
import type { InspectedMessage, InspectResult } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { type Holder, holdersOf } from "../calls/holders.ts";
import { inspect, unexpectedResponse } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { ExportApi, ExportedMessage, ExportedPage } from "../export-api.ts";
import type { ClusterSettings } from "../settings/cluster-settings.ts";
import { swapExportLock } from "./export-lock.ts";
import { toPublicOrder } from "./public-order.ts";

type Exported = Extract<InspectResult, { kind: "exported" }>;

const NUMBERS = /^\d{1,15}(\.\d{1,15}){1,3}$/;

/** Serves the calls for the source of a move. */
export class MessageExports implements Omit<ExportApi, "importMessages"> {
  readonly #calls: QueueCalls;
  readonly #settings: ClusterSettings;

  constructor(calls: QueueCalls, settings: ClusterSettings) {
    this.#calls = calls;
    this.#settings = settings;
  }

  async exportMessages(
    context: CallContext,
    queue: string,
    { after, limit }: Parameters<ExportApi["exportMessages"]>[2],
  ): Promise<ExportedPage> {
    const [firstId = 0, sequence = 0] = after === "" ? [] : parseNumbers("cursor", after, 2);
    return this.#onHolders(context, queue, async (holders) => {
      const [holder, next] = holders
        .filter(({ queueId }) => queueId >= firstId)
        .sort((one, other) => one.queueId - other.queueId);
      if (holder === undefined) throw invalidPosition("cursor", after);
      const { queueId } = holder;
      const query = {
        kind: "export",
        queueId,
        after: queueId === firstId ? sequence : 0,
        limit,
      } as const;
      const page = await inspect(this.#calls, context, holder, query);
      if (page.kind !== "exported") throw unexpectedResponse(page, queue);
      return {
        messages: page.messages.map((_, at) => this.#toExportedMessage(holder, page, at)),
        nextAfter:
          page.nextAfter === undefined
            ? next && `${next.queueId}.0`
            : `${queueId}.${page.nextAfter}`,
        isPaused: page.isPaused,
      };
    });
  }

  async removeMessages(
    context: CallContext,
    queue: string,
    handles: readonly string[],
  ): Promise<void> {
    const removals = handles.map(parseHandle);
    await this.#onHolders(context, queue, (holders) =>
      Promise.all(
        holders.map(async ({ group, queueId }) => {
          const messages = removals.filter(({ holder }) => holder === queueId);
          if (messages.length === 0) return;
          const writer = new ByteWriter();
          encodeRemoveMessages(writer, { queueId, messages });
          await this.#calls.command(context, { group, queue }, writer.view());
        }),
      ),
    );
  }

  lockExport(
    context: CallContext,
    queue: string,
    change: Parameters<ExportApi["lockExport"]>[2],
  ): Promise<string> {
    return this.#calls.onQueue(context, queue, ({ queueId }) =>
      swapExportLock(this.#settings, queueId, change),
    );
  }

  #onHolders<T>(
    context: CallContext,
    queue: string,
    call: (holders: readonly Holder[]) => Promise<T>,
  ): Promise<T> {
    return this.#calls.onQueue(context, queue, async (location) => {
      await this.#calls.confirmPartitions(context, queue, location);
      return call(holdersOf(location));
    });
  }

  #toExportedMessage({ queueId }: Holder, page: Exported, at: number): ExportedMessage {
    const { view, record } = must(page.messages[at], "an exported message");
    const { slot, isUnique, ttlMs, keepResultMs, order } = must(
      page.options[at],
      "the options of each message",
    );
    const { sequence, originQueue, originSequence, job } = view;
    const read = record && readBodyRecord(record);
    const dueAt = Math.max(page.nowMs, view.state === "delayed" ? (view.untilMs ?? 0) : 0);
    // The time to live of a dead letter, or of a message that waits for its slot, has not started.
    const leftMs = job === undefined || job.expiresAt === 0 ? undefined : job.expiresAt - dueAt;
    const deps = { settings: this.#settings, secret: this.#calls.secret };
    const stored = order ?? { source: originQueue, sequence: originSequence };
    return {
      messageId: messageId(this.#calls.secret.get().bytes, originQueue, originSequence),
      handle: `${queueId}.${sequence}.${originQueue}.${originSequence}`,
      obstacle: read === undefined ? "lost" : obstacleOf(view, leftMs),
      deduplicationId: read?.deduplicationId,
      failure: view.failure === "" ? undefined : view.failure,
      order: slot === "" ? undefined : toPublicOrder(deps, stored),
      message: {
        body: read?.body ?? new Uint8Array(0),
        attributes: read?.attributes ?? [],
        delayMs: dueAt - page.nowMs,
        job: job && {
          priority: job.priority,
          ...(isUnique ? { uniqueSlot: slot } : { slot }),
          keepResultMs,
          cost: job.cost,
          ttlMs: leftMs === undefined ? ttlMs : Math.max(1, Math.min(leftMs, ttlMs)),
        },
        ...(read?.traceHeader !== undefined && { traceHeader: read.traceHeader }),
        ...(read?.groupId !== undefined && { groupId: read.groupId }),
      },
    };
  }
}

function obstacleOf(
  { state, job }: InspectedMessage["view"],
  leftMs: number | undefined,
): ExportedMessage["obstacle"] {
  if (state === "in-flight") return "in_flight";
  if (job?.children !== undefined) return "parent";
  if (job?.hasPlace === true) return "child";
  if (job?.waitsForSlot === true) return "slot";
  return leftMs !== undefined && leftMs <= 0 ? "expired" : undefined;
}

function parseHandle(handle: string): Removal & { readonly holder: number } {
  const [holder = 0, sequence = 0, originQueue = 0, originSequence = 0] = parseNumbers(
    "handle",
    handle,
    4,
  );
  return { holder, sequence, originQueue, originSequence };
}

function parseNumbers(noun: string, text: string, count: number): number[] {
  const numbers = NUMBERS.test(text) ? text.split(".").map(Number) : [];
  if (numbers.length === count && numbers.every((each) => each < 2 ** 48)) return numbers;
  throw invalidPosition(noun, text);
}

function invalidPosition(noun: string, text: string): KQueueyError {
  const shown = JSON.stringify(text.slice(0, 80));
  return new KQueueyError(
    "INVALID_ARGUMENT",
    `the ${noun} ${shown} is invalid: use one that ExportMessages has returned for this queue`,
  );
}
