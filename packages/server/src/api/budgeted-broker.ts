/**
 * Makes the calls that can return much data wait for the response budget before their results are encoded. A call that
 * asks for many bodies waits before it reads them. Other calls, such as long polls, learn their size from their result,
 * and wait only if it is large. Apart from a receive, which is undone, no call that changes anything is refused here.
 */

import { KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import { LARGE_RESPONSE_BYTES } from "@kqueuey/replica";
import type { Broker, CallContext, Delivery } from "../broker/broker.ts";
import type { ResponseRequest } from "../broker/call-signal.ts";
import { callOperation, mapControlOperations, operationsOf } from "../broker/operation-mapping.ts";
import type { OnRefusal } from "../observe/recent-refusals.ts";

/** Matches the names of the operations that only read, and whose results can be large. */
const LARGE_READ = /^(export|find|get|list|peek)/;
/** A page has at most as many bytes of bodies as a receive. */
const PAGE_BYTES_MAX = RELAXED_LIMITS.receiveBytes.max;
const READ_WAIT_MS = 20_000;
/** A receive waits for less time, because its long poll may have used most of the caller's deadline. */
const RECEIVE_WAIT_MS = 5_000;
const SCALAR_BYTES = 8;

/** Returns a broker that reserves the memory of large responses, for calls whose signal has a `response`. */
export function budgetedBroker(broker: Broker, onRefusal: OnRefusal | undefined): Broker {
  const reported = <T>(queue: string, admission: Promise<T>): Promise<T> =>
    admission.catch((error: unknown) => {
      onRefusal?.(KQueueyError.from(error), queue);
      throw error;
    });
  const control = mapControlOperations((name) => {
    const isLargeRead = LARGE_READ.test(name);
    return async (context, ...args: unknown[]) => {
      const result = await callOperation(broker, name, context, args);
      const queue = typeof args[0] === "string" ? args[0] : "";
      if (isLargeRead)
        await reported(
          queue,
          admitRead(context, { queue, bytes: sizeOf(result), keeps: "result" }),
        );
      return result;
    };
  });
  const receive: Broker["receive"] = (context, queue, options) =>
    broker
      .receive(context, queue, options)
      .then((delivery) =>
        (delivery.bytes ?? 0) < LARGE_RESPONSE_BYTES
          ? delivery
          : reported(queue, admitDelivery(context, queue, delivery)),
      );
  return {
    ...operationsOf(broker),
    ...control,
    async exportMessages(context, queue, query) {
      await reported(queue, admitRead(context, { queue, bytes: PAGE_BYTES_MAX, keeps: "nothing" }));
      return control.exportMessages(context, queue, query);
    },
    async peekMessages(context, queue, query) {
      const bytes = Math.min(PAGE_BYTES_MAX, query.limit * query.bodyBytes);
      await reported(queue, admitRead(context, { queue, bytes, keeps: "nothing" }));
      return control.peekMessages(context, queue, query);
    },
    receive(context, queue, options) {
      if (context.signal.response?.isContended !== true) return receive(context, queue, options);
      return reported(queue, waitForRoom(context, queue)).then(() =>
        receive(context, queue, options),
      );
    },
  };
}

async function admitRead(
  context: CallContext,
  read: Pick<ResponseRequest, "queue" | "bytes" | "keeps">,
): Promise<void> {
  if (read.bytes < LARGE_RESPONSE_BYTES) return;
  if (!(await reserve(context, { waitMs: READ_WAIT_MS, ...read }))) throw refusal(context);
}

async function admitDelivery(
  context: CallContext,
  queue: string,
  delivery: Delivery,
): Promise<Delivery> {
  const { bytes = 0 } = delivery;
  if (await reserve(context, { queue, bytes, keeps: "leases", waitMs: RECEIVE_WAIT_MS })) {
    context.signal.response?.whenEncoded(() => delivery.releaseBodies?.());
    return delivery;
  }
  // Each transport has its own way to end a cancelled receive.
  if (context.signal.aborted) return delivery;
  delivery.undelivered();
  // The promise is not awaited, because this function would keep the bodies in memory meanwhile.
  return refuseReceive(context, queue);
}

/** Delays the refusal until a retry is likely to be admitted. The wait also causes stalled connections to be closed. */
async function refuseReceive(context: CallContext, queue: string): Promise<never> {
  await waitForRoom(context, queue);
  throw refusal(context);
}

/** Waits, without leases, while the queue has large responses in flight and no room for another. */
async function waitForRoom(context: CallContext, queue: string): Promise<void> {
  const request = { queue, bytes: 0, keeps: "nothing", waitMs: RECEIVE_WAIT_MS } as const;
  if (!(await reserve(context, request))) throw refusal(context);
}

function reserve(
  { principal, from = "", signal }: CallContext,
  request: Omit<ResponseRequest, "caller" | "signal">,
): Promise<boolean> {
  const caller = `${principal}@${from}`;
  return signal.response?.reserve({ caller, signal, ...request }) ?? Promise.resolve(true);
}

function refusal({ signal }: CallContext): KQueueyError {
  if (signal.aborted) return new KQueueyError("CANCELLED", "the caller cancelled the call");
  return new KQueueyError(
    "THROTTLED",
    "too many large responses are unread: read responses faster or make fewer calls at once, and retry",
    { details: { retryAfterMs: 100 } },
  );
}

/** Estimates the encoded size of a result. */
function sizeOf(value: unknown): number {
  if (typeof value === "string") return value.length;
  if (typeof value !== "object" || value === null) return SCALAR_BYTES;
  if (ArrayBuffer.isView(value)) return value.byteLength;
  let bytes = 0;
  for (const field of Object.values(value)) bytes += sizeOf(field);
  return bytes;
}
