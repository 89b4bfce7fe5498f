/** Registers the native API's services with a Connect router, which serves JSON (for curl), gRPC and gRPC-Web. */
import { setMaxListeners } from "node:events";
import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { ConnectRouter, ContextKey, HandlerContext, ServiceImpl } from "@connectrpc/connect";
import { createContextKey } from "@connectrpc/connect";
import {
  ClusterService,
  InspectService,
  JobService,
  ListQueueFiguresResponseSchema,
  ListQueueStatsResponseSchema,
  LookService,
  QueueService,
  StatusResponseSchema,
  summarizeSend,
} from "@kqueuey/contract";
import type { Broker, Delivery } from "../../broker/broker.ts";
import { IdentifiedSignal } from "../../broker/call-signal.ts";
import { type Administration, createAdministration } from "./administration.ts";
import type { Caller } from "./calls.ts";
import { extend, receive, release, send, tombstone } from "./calls.ts";
import { toConnectError } from "./connect-errors.ts";
import { createInspection } from "./inspection.ts";
import { createJobControl, type JobControl } from "./job-control.ts";
import {
  fromReceiveRequest,
  fromSendRequest,
  fromTombstoneRequest,
  toReceiptResults,
  toReceivedMessage,
  toSendResults,
} from "./proto-conversion.ts";
import { watchResults } from "./watch.ts";

/**
 * Watches the response that carries a receive's messages, and reports to the `Delivery` whether that response was
 * written.
 */
export type DeliveryTracker = (delivery: Delivery) => void;

/** Context key for the call's `DeliveryTracker`. By default a delivery counts as written. */
export const DELIVERY_TRACKER: ContextKey<DeliveryTracker> = createContextKey<DeliveryTracker>(
  (delivery) => delivery.written(),
);

/** Context key for the authenticated caller. The default is the anonymous caller. */
export const CALLER: ContextKey<Omit<Caller, "signal">> = createContextKey<Omit<Caller, "signal">>({
  principal: "anonymous",
});

/** Context key for the call's request id. */
export const CALL_ID: ContextKey<string> = createContextKey<string>("");

/** Runs a call and converts any error that it throws into a `ConnectError`. */
export type Run = <T>(context: HandlerContext, call: (caller: Caller) => Promise<T>) => Promise<T>;

/** Called for every unexpected error, with the request id that the client received. */
export type OnFault = (error: unknown, method: string, requestId: string) => void;

/** Options for `registerServices`. */
export interface ServiceOptions {
  readonly onFault: OnFault;
  /** Ends streaming responses when aborted. */
  readonly stopping: AbortSignal;
  readonly registerMore?: RegisterService | undefined;
}

/** Registers a service that does not call the broker. */
export type RegisterService = (router: ConnectRouter, run: Run) => void;

/** Registers the queue, job, inspection and cluster services on `router`. */
export function registerServices(
  router: ConnectRouter,
  broker: Broker,
  { onFault, stopping, registerMore }: ServiceOptions,
): void {
  const run: Run = async (context, call) => {
    const callId = context.values.get(CALL_ID);
    // One call may wait for many engine requests at once. Each adds a listener and removes it when it completes.
    setMaxListeners(0, context.signal);
    try {
      const signal = new IdentifiedSignal(context.signal, callId);
      return await call({ ...context.values.get(CALLER), signal });
    } catch (error) {
      const converted = toConnectError(error, context.signal, callId);
      if (isFault(error)) onFault(error, context.method.name, callId);
      throw converted;
    }
  };
  const watch: Watch = (schema, context, call) =>
    watchResults({
      schema,
      poll: () => run(context, call),
      disconnected: context.signal,
      stopping,
    });
  const administration = createAdministration(broker);
  router.service(QueueService, {
    ...administrativeMethods(administration, run),
    ...messageMethods(broker, run),
  });
  router.service(JobService, jobMethods(createJobControl(broker), run));
  registerInspection(router, createInspection(broker), { run, watch });
  registerMore?.(router, run);
  router.service(ClusterService, {
    status: (request, context) =>
      run(context, (caller) => administration.clusterStatus(caller, request)),
    watchStatus: (request, context) =>
      watch(StatusResponseSchema, context, (caller) =>
        administration.clusterStatus(caller, request),
      ),
  });
}

/** Turns a unary call into a stream of its changing results. */
type Watch = <Schema extends DescMessage>(
  schema: Schema,
  context: HandlerContext,
  call: (caller: Caller) => Promise<MessageInitShape<Schema>>,
) => AsyncIterable<MessageShape<Schema>>;

/** Registers InspectService, and LookService as its deprecated alias. */
function registerInspection(
  router: ConnectRouter,
  inspection: ReturnType<typeof createInspection>,
  { run, watch }: { readonly run: Run; readonly watch: Watch },
): void {
  const shared: Pick<ServiceImpl<typeof InspectService>, "peekMessages" | "explainMessage"> = {
    peekMessages: (request, context) =>
      run(context, (caller) => inspection.peekMessages(caller, request)),
    explainMessage: (request, context) =>
      run(context, (caller) => inspection.explainMessage(caller, request)),
  };
  router.service(InspectService, {
    ...shared,
    listQueueStats: (request, context) =>
      run(context, (caller) => inspection.listQueueStats(caller, request)),
    getQueueHistory: (request, context) =>
      run(context, (caller) => inspection.getQueueHistory(caller, request)),
    watchQueueStats: (request, context) =>
      watch(ListQueueStatsResponseSchema, context, (caller) =>
        inspection.listQueueStats(caller, request),
      ),
  });
  router.service(LookService, {
    ...shared,
    listQueueFigures: (request, context) =>
      run(context, (caller) => inspection.listQueueStats(caller, request)),
    watchQueueFigures: (request, context) =>
      watch(ListQueueFiguresResponseSchema, context, (caller) =>
        inspection.listQueueStats(caller, request),
      ),
  });
}

type AdministrativeMethod =
  | "createQueue"
  | "describeQueue"
  | "listQueues"
  | "setQueueAttributes"
  | "deleteQueue"
  | "purgeQueue"
  | "pauseQueue"
  | "resumeQueue"
  | "startMoveTask"
  | "listMoveTasks"
  | "cancelMoveTask";
type QueueMethods = ServiceImpl<typeof QueueService>;

function administrativeMethods(
  administration: Administration,
  run: Run,
): Pick<QueueMethods, AdministrativeMethod> {
  return {
    createQueue: (request, context) =>
      run(context, (caller) => administration.createQueue(caller, request)),
    describeQueue: (request, context) =>
      run(context, (caller) => administration.describeQueue(caller, request)),
    listQueues: (request, context) =>
      run(context, (caller) => administration.listQueues(caller, request)),
    setQueueAttributes: (request, context) =>
      run(context, (caller) => administration.setQueueAttributes(caller, request)),
    deleteQueue: (request, context) =>
      run(context, (caller) => administration.deleteQueue(caller, request)),
    purgeQueue: (request, context) =>
      run(context, (caller) => administration.purgeQueue(caller, request)),
    pauseQueue: (request, context) =>
      run(context, (caller) => administration.pauseQueue(caller, request)),
    resumeQueue: (request, context) =>
      run(context, (caller) => administration.resumeQueue(caller, request)),
    startMoveTask: (request, context) =>
      run(context, (caller) => administration.startMoveTask(caller, request)),
    listMoveTasks: (request, context) =>
      run(context, (caller) => administration.listMoveTasks(caller, request)),
    cancelMoveTask: (request, context) =>
      run(context, (caller) => administration.cancelMoveTask(caller, request)),
  };
}

function jobMethods(jobs: JobControl, run: Run): ServiceImpl<typeof JobService> {
  return {
    cancelMessage: (request, context) =>
      run(context, (caller) => jobs.cancelMessage(caller, request)),
    rescheduleMessage: (request, context) =>
      run(context, (caller) => jobs.rescheduleMessage(caller, request)),
    retryMessage: (request, context) =>
      run(context, (caller) => jobs.retryMessage(caller, request)),
    complete: (request, context) => run(context, (caller) => jobs.complete(caller, request)),
    getResult: (request, context) => run(context, (caller) => jobs.getResult(caller, request)),
    putSchedule: (request, context) => run(context, (caller) => jobs.putSchedule(caller, request)),
    listSchedules: (request, context) =>
      run(context, (caller) => jobs.listSchedules(caller, request)),
    deleteSchedule: (request, context) =>
      run(context, (caller) => jobs.deleteSchedule(caller, request)),
    pauseSchedule: (request, context) =>
      run(context, (caller) => jobs.pauseSchedule(caller, request)),
    resumeSchedule: (request, context) =>
      run(context, (caller) => jobs.resumeSchedule(caller, request)),
    runSchedule: (request, context) => run(context, (caller) => jobs.runSchedule(caller, request)),
  };
}

function messageMethods(broker: Broker, run: Run): Omit<QueueMethods, AdministrativeMethod> {
  return {
    send: (request, context) =>
      run(context, async (caller) => {
        const results = await send(broker, caller, fromSendRequest(request));
        return {
          results: toSendResults(results, request.omitSuccesses),
          ...summarizeSend(results),
        };
      }),
    receive: (request, context) =>
      run(context, async (caller) => {
        const delivery = await receive(broker, caller, fromReceiveRequest(request));
        if (caller.signal.aborted || !delivery.stillFresh()) {
          delivery.undelivered();
          return { messages: [] };
        }
        context.values.get(DELIVERY_TRACKER)(delivery);
        const { bodiesAsData } = request;
        const { pacing } = delivery;
        const messages = delivery.messages.map((m) => toReceivedMessage(m, bodiesAsData));
        return pacing === undefined ? { messages } : { messages, pacing };
      }),
    tombstone: (request, context) =>
      run(context, async (caller) => {
        const results = await tombstone(broker, caller, fromTombstoneRequest(request));
        return { results: toReceiptResults(results, request.omitSuccesses) };
      }),
    extend: (request, context) =>
      run(context, async (caller) => {
        const results = await extend(broker, caller, request);
        return { results: toReceiptResults(results, request.omitSuccesses) };
      }),
    release: (request, context) =>
      run(context, async (caller) => {
        const results = await release(broker, caller, request);
        return { results: toReceiptResults(results, request.omitSuccesses) };
      }),
  };
}

/** Whether an error indicates a bug in the server rather than an expected failure. */
function isFault(error: unknown): boolean {
  return !(error instanceof Error && "code" in error) || error.code === "INTERNAL";
}
