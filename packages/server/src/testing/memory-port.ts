/**
 * The client port of a node or an edge without a listener: the stream, the unary calls of the native API, and the AWS
 * APIs. It authenticates callers as the real port does. The caller provides the network.
 */

import { setMaxListeners } from "node:events";
import { createContextValues } from "@connectrpc/connect";
import { createAsyncIterable, type UniversalServerResponse } from "@connectrpc/connect/protocol";
import { STREAM_PATH } from "@kqueuey/contract";
import {
  type ApiBackend,
  awsApiOf,
  nativeOptionsOf,
  standaloneStreamOptionsOf,
} from "../api/api-backend.ts";
import {
  createMethodTable,
  RPC_PATH_PREFIX,
  rejectionResponse,
  withErrorDetail,
} from "../api/rpc/connect-handler.ts";
import { CALLER, DELIVERY_TRACKER } from "../api/rpc/connect-services.ts";
import { type FrameSocket, StreamConnection } from "../api/rpc/stream/stream-connection.ts";
import {
  createStreamContext,
  type StreamContext,
  SWEEP_INTERVAL_MS,
} from "../api/rpc/stream/stream-context.ts";
import type { Delivery } from "../broker/broker.ts";
import { repeat } from "../host/host-port.ts";
import type { PlainHandler, PlainRequest, PlainResponse } from "../http/exchange.ts";
import { plainCredentialsOf } from "../http/guard.ts";
import { networkError } from "./memory-sqs.ts";
import { type CallObserver, observeCalls } from "./observe-calls.ts";

/** The events of the server's side of a stream connection. */
export interface MemoryConnection {
  onMessage(bytes: Uint8Array): void;
  /** An edge calls `pong` only once its node is known to respond. */
  onPing(pong: () => void): void;
  onPong(): void;
  onClose(): void;
}

/** Serves one backend in memory. */
export class MemoryPort {
  readonly #backend: ApiBackend;
  readonly #context: StreamContext;
  readonly #aws: PlainHandler;
  /** The functions that reset the open connections and the requests in flight. */
  readonly #resets = new Set<() => void>();
  readonly #connections = new Set<StreamConnection>();
  /** Created on first use, because most simulated processes get no native call over HTTP. */
  #handlerOf: ReturnType<typeof createMethodTable> | undefined;

  constructor(api: ApiBackend, onCall?: CallObserver) {
    const backend = { ...api, broker: observeCalls(api.broker, onCall) };
    this.#backend = backend;
    this.#context = createStreamContext(
      backend.broker,
      standaloneStreamOptionsOf(backend),
      () => this.#connections.size,
    );
    this.#aws = awsApiOf(backend);
  }

  /** Accepts a stream connection. Rejects with the error for which the real port would refuse the upgrade. */
  async connect(socket: FrameSocket, authorization?: string): Promise<MemoryConnection> {
    const { host, identify, node } = this.#backend;
    const caller = await identify({
      authorization,
      from: undefined,
      operation: `GET ${STREAM_PATH}`,
    });
    const connection = new StreamConnection(this.#context, socket, caller);
    const stopSweeps = repeat(host, SWEEP_INTERVAL_MS, () => connection.sweep());
    const reset = (): void => socket.terminate();
    this.#resets.add(reset);
    this.#connections.add(connection);
    return {
      onMessage: (bytes) => connection.onMessage(bytes, true),
      onPing: (pong) => {
        connection.onActivity();
        if (node.whenResponsive === undefined) pong();
        else node.whenResponsive(pong);
      },
      onPong: () => connection.onActivity(),
      onClose: () => {
        this.#resets.delete(reset);
        this.#connections.delete(connection);
        stopSweeps();
        connection.onClose();
      },
    };
  }

  /** Serves a request, which must have `headers`. Rejects with ECONNRESET if `reset` is called before the response. */
  request(request: PlainRequest): Promise<PlainResponse> {
    const hangUp = new AbortController();
    const abort = (): void => hangUp.abort();
    setMaxListeners(0, hangUp.signal);
    if (request.signal.aborted) abort();
    request.signal.addEventListener("abort", abort);
    return new Promise((resolve, reject) => {
      const reset = (): void => {
        abort();
        reject(networkError("ECONNRESET"));
      };
      this.#resets.add(reset);
      const served = request.path.startsWith(RPC_PATH_PREFIX)
        ? this.#callNative(request, hangUp.signal)
        : this.#aws.handle({ ...request, signal: hangUp.signal });
      served.then((response) => {
        request.signal.removeEventListener("abort", abort);
        if (this.#resets.delete(reset)) resolve(response);
        else response.deliveryHooks?.undelivered();
      }, reject);
    });
  }

  /** Tells stream clients to reconnect to another node. */
  goAway(): void {
    for (const connection of this.#connections) connection.goAway("this node is stopping");
  }

  /** Resets all connections and requests. */
  reset(): void {
    const resets = [...this.#resets];
    this.#resets.clear();
    for (const reset of resets) reset();
  }

  async #callNative(request: PlainRequest, signal: AbortSignal): Promise<PlainResponse> {
    const { broker, config, identify } = this.#backend;
    this.#handlerOf ??= createMethodTable(broker, {
      bodyBytesMax: config.requestBodyBytesMax,
      stopping: new AbortController().signal,
      registerMore: undefined,
      ...nativeOptionsOf(this.#backend),
    });
    const deliveries: Delivery[] = [];
    const contextValues = createContextValues().set(DELIVERY_TRACKER, (each) =>
      deliveries.push(each),
    );
    try {
      contextValues.set(CALLER, await identify(plainCredentialsOf(request)));
    } catch (error) {
      return readResponse(rejectionResponse(error));
    }
    const reply = await this.#handlerOf(request.path)({
      ...{ httpVersion: "1.1", method: request.method, signal, contextValues },
      url: request.origin + request.path,
      // A timeout header is left out, because the library would enforce it with a real timer.
      header: new Headers({ "content-type": request.header("content-type") ?? "" }),
      body: createAsyncIterable([request.body]),
    });
    const response = await readResponse(await withErrorDetail(reply));
    const [delivery] = deliveries;
    if (delivery === undefined) return response;
    const deliveryHooks = {
      // The method has already checked the leases, and the real handler does not check them again.
      stillFresh: () => true,
      stale: response,
      written: () => delivery.written(),
      undelivered: () => delivery.undelivered(),
    };
    return { deliveryHooks, ...response };
  }
}

async function readResponse({
  status,
  header,
  body,
}: UniversalServerResponse): Promise<PlainResponse> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of body ?? []) chunks.push(chunk);
  return { status, headers: Object.fromEntries(header ?? []), body: Buffer.concat(chunks) };
}
