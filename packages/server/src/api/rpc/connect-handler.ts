/**
 * Serves the native API on the HTTP listener through the Connect RPC library. The library's own Node adapter is not
 * used, because it cannot meet three requirements: a receive must learn whether its response was written (otherwise its
 * leases are undone), request bodies must share one memory budget across all calls, and every error must carry an
 * `ErrorDetail` that says how to fix the request.
 */

import { gunzipSync } from "node:zlib";
import { createConnectRouter, createContextValues } from "@connectrpc/connect";
import type {
  UniversalHandler,
  UniversalHandlerFn,
  UniversalServerResponse,
} from "@connectrpc/connect/protocol";
import {
  compressionGzip,
  universalRequestFromNodeRequest,
  universalResponseToNodeResponse,
} from "@connectrpc/connect-node";
import { ERRORS, errorMessage, KQueueyError } from "@kqueuey/contract";
import type { Broker } from "../../broker/broker.ts";
import { CALL_ID_HEADER, callIdOf } from "../../broker/call-id.ts";
import { createUuidSource } from "../../broker/uuids.ts";
import type { Host } from "../../host/host-port.ts";
import { BodyBudget, Upload } from "../../http/body-budget.ts";
import { CHALLENGE } from "../../http/guard.ts";
import { HTTP_LIMITS } from "../../http/limits.ts";
import type { NodeHandler, NodeRequest, NodeResponse } from "../../http/node-types.ts";
import { OVERLOADED, RequestScheduler } from "../../http/request-scheduler.ts";
import {
  chargedBody,
  chargeFor,
  isGone,
  setWriteTimeout,
  trackDelivery,
} from "../../http/respond.ts";
import type { ResponseCharge, WriteBudget } from "../../http/write-budget.ts";
import type { OnRefusal } from "../../observe/recent-refusals.ts";
import type { Caller } from "./caller.ts";
import { addErrorDetail, connectErrorJson } from "./connect-errors.ts";
import { capTimeout, checkedBody, ENVELOPED_TYPE } from "./connect-request.ts";
import {
  CALL_ID,
  CALLER,
  DELIVERY_TRACKER,
  type OnFault,
  RESPONSE_MEMORY,
  type RegisterService,
  registerServices,
  type ServiceOptions,
} from "./connect-services.ts";
import { rpcRequestKind } from "./request-kind.ts";

/** The handler serves every path with this prefix. */
export const RPC_PATH_PREFIX = "/kqueuey.v1.";

/** A call through the Connect library costs about four times as much as an SQS call. */
const REQUESTS_PER_ITERATION = 16;
const OVERLOADED_JSON = connectErrorJson(OVERLOADED);

type Identity = Omit<Caller, "signal">;

/** Options for `createConnectHandler`. */
export interface ConnectOptions {
  readonly host: Host;
  /** The maximum size of one request body. */
  readonly bodyBytesMax: number;
  /** The maximum total size of the request bodies in flight. Calls beyond it are throttled. */
  readonly bodyBytesInFlightMax: number;
  /** How long a client may leave a pending response unread. Defaults to the listener's limit. */
  readonly writeTimeoutMs?: number;
  /** The budget that the process's transports share. */
  readonly writeBudget: WriteBudget;
  readonly onFault: OnFault;
  /** Reports a call that exceeds `bodyBytesInFlightMax`. */
  readonly onRefusal: OnRefusal | undefined;
  /** Ends streaming responses when aborted. */
  readonly stopping: AbortSignal;
  /** Adds a service to those of the broker. */
  readonly registerMore: RegisterService;
  /** Authenticates the caller, or throws UNAUTHENTICATED. */
  readonly identify: (request: NodeRequest) => Identity | Promise<Identity>;
}

/** Creates the handler for all paths under `RPC_PATH_PREFIX`. */
export function createConnectHandler(broker: Broker, options: ConnectOptions): NodeHandler {
  const handlerOf = createMethodTable(broker, options);
  const newCallId = createUuidSource(options.host);
  const budget = new BodyBudget(options.bodyBytesInFlightMax, options.host.monotonicMs);
  const { onRefusal, writeBudget } = options;
  const scheduler = new RequestScheduler(options.host, REQUESTS_PER_ITERATION);
  return (request, response) => {
    const path = request.url?.split("?", 1)[0] ?? "";
    const handler = handlerOf(path);
    const { bodyBytesMax, identify, writeTimeoutMs = HTTP_LIMITS.writeTimeoutMs } = options;
    const limits = { bodyBytesMax, writeTimeoutMs };
    const charge = chargeFor(response, writeBudget);
    response.once("close", () => charge.release());
    serve({
      request,
      response,
      handler,
      budget,
      charge,
      limits,
      identify,
      newCallId,
      scheduler,
      onRefusal,
    }).catch((error: unknown) => {
      // The client disconnected or the connection broke, so no error response can be sent.
      if (!response.writableEnded) response.destroy(error instanceof Error ? error : undefined);
    });
  };
}

/** Returns a function that finds the handler of a path. The handlers use no socket. */
export function createMethodTable(
  broker: Broker,
  options: ServiceOptions & Pick<ConnectOptions, "bodyBytesMax">,
): (path: string) => UniversalHandler | UniversalHandlerFn {
  const router = createConnectRouter({
    acceptCompression: [compressionGzip],
    readMaxBytes: options.bodyBytesMax,
    jsonOptions: JSON_OPTIONS,
  });
  registerServices(router, broker, options);
  const handlers = new Map<string, UniversalHandler>();
  for (const handler of router.handlers) handlers.set(handler.requestPath, handler);
  return (path) => handlers.get(path) ?? unknownMethod(path);
}

const JSON_OPTIONS = {
  // Otherwise a misspelt field would be silently ignored, and the call would do something unintended.
  ignoreUnknownFields: false,
  alwaysEmitImplicit: true,
};

interface Exchange {
  readonly request: NodeRequest;
  readonly response: NodeResponse;
  readonly handler: UniversalHandler | UniversalHandlerFn;
  readonly budget: BodyBudget;
  readonly charge: ResponseCharge;
  readonly limits: { readonly bodyBytesMax: number; readonly writeTimeoutMs: number };
  readonly identify: ConnectOptions["identify"];
  readonly onRefusal: OnRefusal | undefined;
  readonly newCallId: () => string;
  readonly scheduler: RequestScheduler;
}

async function serve(exchange: Exchange): Promise<void> {
  const { request, response, handler, identify, limits, charge } = exchange;
  const given = request.headers[CALL_ID_HEADER];
  const callId = callIdOf(typeof given === "string" ? given : undefined, exchange.newCallId);
  response.setHeader(CALL_ID_HEADER, callId);
  const kind = rpcRequestKind("method" in handler ? handler.method.localName : "");
  const bytes = Math.min(limits.bodyBytesMax, Number(request.headers["content-length"]) || 0);
  const refusal = (await exchange.scheduler.join(kind, bytes)) ? undefined : OVERLOADED;
  if (isGone(response)) return;
  if (refusal !== undefined) exchange.onRefusal?.(refusal);
  // The library would spend as much time on the refusal as on the call, so it encodes only the errors of gRPC and
  // streams.
  if (refusal !== undefined && !ENVELOPED_TYPE.test(request.headers["content-type"] ?? "")) {
    await drainBody(request, limits.bodyBytesMax);
    response.statusCode = ERRORS.THROTTLED.http;
    response.setHeader("content-type", "application/json");
    response.end(OVERLOADED_JSON);
    return;
  }
  const values = createContextValues()
    .set(DELIVERY_TRACKER, (delivery) => trackDelivery(response, delivery))
    .set(RESPONSE_MEMORY, charge)
    .set(CALL_ID, callId);
  let reply: UniversalServerResponse;
  try {
    const caller = identify(request);
    values.set(CALLER, caller instanceof Promise ? await caller : caller);
    const universal = universalRequestFromNodeRequest(request, response, undefined, values);
    capTimeout(universal.header);
    const body =
      "method" in handler ? bodyOf(exchange, handler, universal.header, refusal) : universal.body;
    reply = await withErrorDetail(await handler({ ...universal, body }));
  } catch (error) {
    reply = rejectionResponse(error);
  }
  // nginx buffers responses by default, which would hold back the messages of a stream.
  if ("method" in handler && handler.method.methodKind !== "unary") {
    response.setHeader("x-accel-buffering", "no");
  }
  await drainBody(request, limits.bodyBytesMax);
  setWriteTimeout(response, limits.writeTimeoutMs);
  if (reply.body !== undefined) reply = { ...reply, body: chargedBody(reply.body, charge) };
  await universalResponseToNodeResponse(reply, response);
}

/** The request's checked body, which is charged to the budget until the response closes. */
function bodyOf(
  { request, response, budget, limits, onRefusal }: Exchange,
  { method }: UniversalHandler,
  header: Headers,
  refusal: KQueueyError | undefined,
): AsyncIterable<Uint8Array> {
  const upload = new Upload(budget, Number(request.headers["content-length"]));
  if (isGone(response)) upload.release();
  else response.once("close", () => upload.release());
  const { bodyBytesMax } = limits;
  return checkedBody({ request, method, upload, bodyBytesMax, onRefusal, refusal }, header);
}

/** Returns the response to a request that failed before it reached its method. */
export function rejectionResponse(error: unknown): UniversalServerResponse {
  return KQueueyError.is(error)
    ? errorResponse(ERRORS[error.code].http, error)
    : errorResponse(400, malformedHead(error));
}

function malformedHead(error: unknown): KQueueyError {
  const text = errorMessage(error);
  return new KQueueyError("MALFORMED_REQUEST", `invalid request line or headers: ${text}`);
}

/**
 * Reads and discards the rest of a rejected body, because a client that is still writing would not see the response. A
 * client that sends more than four times the limit is disconnected.
 */
function drainBody(request: NodeRequest, bodyBytesMax: number): Promise<void> {
  if (request.readableEnded || request.destroyed) return Promise.resolve();
  return new Promise((resolve) => {
    let bytes = 0;
    request.on("data", (chunk: Uint8Array) => {
      bytes += chunk.length;
      if (bytes > 4 * bodyBytesMax) request.destroy();
    });
    request.on("end", () => resolve());
    request.on("error", () => resolve());
    request.on("close", () => resolve());
  });
}

/**
 * Adds what the library omits from error responses: an `ErrorDetail` for its own errors, and a body for 405 and 415.
 */
export async function withErrorDetail(
  response: UniversalServerResponse,
): Promise<UniversalServerResponse> {
  if (response.status < 400) return response;
  if (response.status === 415) return errorResponse(415, WRONG_TYPE);
  if (response.status === 405) return errorResponse(405, WRONG_METHOD);
  if (response.body === undefined) return response;
  const chunks: Uint8Array[] = [];
  for await (const chunk of response.body) chunks.push(chunk);
  const [sent = new Uint8Array(0)] = chunks;
  const header = new Headers(response.header);
  // The library has already compressed a long body.
  const body = header.get("content-encoding") === "gzip" ? gunzipSync(sent) : sent;
  header.delete("content-encoding");
  const detailed = addErrorDetail(response.status, body) ?? { status: response.status, body };
  header.set("content-length", String(detailed.body.length));
  return { ...response, status: detailed.status, header, body: iterate(detailed.body) };
}

const WRONG_TYPE = new KQueueyError(
  "MALFORMED_REQUEST",
  "the Content-Type must be application/json, application/proto, or a gRPC or gRPC-Web content type",
);
const WRONG_METHOD = new KQueueyError("MALFORMED_REQUEST", "the HTTP method must be POST");

function unknownMethod(path: string): UniversalHandlerFn {
  return async (request) => {
    const error = new KQueueyError("UNSUPPORTED", `unknown method ${path}`);
    // gRPC reports errors in trailers. All other protocols get the same 404 response.
    const type = request.header.get("content-type") ?? "";
    if (!type.startsWith("application/grpc")) return errorResponse(404, error);
    const header = new Headers({ "content-type": type, "grpc-status": "12" });
    header.set("grpc-message", encodeURIComponent(error.message));
    return { status: 200, header };
  };
}

function errorResponse(status: number, error: KQueueyError): UniversalServerResponse {
  const body = connectErrorJson(error);
  const header = new Headers({
    "content-type": "application/json",
    "content-length": String(body.length),
    ...(status === 401 ? { "www-authenticate": CHALLENGE } : {}),
  });
  return { status, header, body: iterate(body) };
}

async function* iterate(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}
