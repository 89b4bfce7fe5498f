/** HTTP on simulated connections. Each request has a connection of its own. */
import { type PlainRequest, type PlainResponse, runDeliveryHooks } from "@kqueuey/server/testing";
import type { CloseEvents, Connection, Packet } from "./client-network.ts";
import type { Listener } from "./node-server.ts";

/** An HTTP request. The names of its headers are in lower case. */
export interface HttpRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array;
  readonly signal?: AbortSignal;
}

type Connect = (closed: CloseEvents) => Connection;

/** A client gives up on a silent node after the longest poll, the node's request timeout and a margin. */
const TIMEOUT_MS = 35_000;

/** Sends one request. Rejects if the connection fails, the node stays silent or the request's signal is aborted. */
export function sendRequest(connect: Connect, request: PlainRequest): Promise<PlainResponse> {
  const method = actionOf(request);
  return exchange(connect, request.signal, (connection, resolve, signal) => {
    const serve = async ({ port }: Listener): Promise<void> => {
      const handled = await port.request({ ...request, signal });
      if (signal.aborted) {
        handled.deliveryHooks?.undelivered();
        return;
      }
      // Once the response is written, the node may reuse the memory of its body.
      const response = runDeliveryHooks({ ...handled, body: Buffer.from(handled.body) });
      const bytes = Buffer.from(response.body);
      const hasMessages = response.status === 200 && bytes.includes("ReceiptHandle");
      const text = `HTTP ${response.status} ${method}${hasMessages ? ", with messages" : ""}`;
      connection.toClient(() => resolve(response), {
        direction: "response",
        method,
        hasMessages,
        text,
        bytes,
      });
    };
    const fail = (error: unknown): void => {
      connection.reset("connection reset");
      if (!(error instanceof Error && "code" in error && error.code === "ECONNRESET")) throw error;
    };
    const packet: Packet = {
      direction: "request",
      method,
      hasMessages: false,
      text: `HTTP ${method}`,
      bytes: request.body,
    };
    connection.toServer((listener) => void serve(listener).catch(fail), packet);
  });
}

/** Asks a node for the identity of its cluster, as a client does before it uses a discovered address. */
export function requestIdentity(connect: Connect, signal: AbortSignal): Promise<string> {
  return exchange(connect, signal, (connection, resolve) => {
    connection.toServer(({ served }) => {
      const identity = served.identity() ?? "";
      connection.toClient(() => resolve(identity));
    });
  });
}

/** Opens a connection for `start`, and closes it after the response. `hangUp` tells the server that it has closed. */
function exchange<T>(
  connect: Connect,
  signal: PlainRequest["signal"],
  start: (connection: Connection, resolve: (value: T) => void, hangUp: AbortSignal) => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const hangUp = new AbortController();
    let isComplete = false;
    const connection = connect({
      client: (reason) => {
        cancelTimeout();
        signal.removeEventListener("abort", abort);
        if (!isComplete) reject(Object.assign(new Error(reason), { code: "ECONNRESET" }));
      },
      server: () => {
        if (!isComplete) hangUp.abort();
      },
    });
    const abort = (): void => connection.terminate("the client stopped waiting");
    const cancelTimeout = connection.ends.dialer.loop.after(TIMEOUT_MS, abort);
    signal.addEventListener("abort", abort);
    if (signal.aborted) abort();
    const complete = (value: T): void => {
      isComplete = true;
      abort();
      resolve(value);
    };
    start(connection, complete, hangUp.signal);
  });
}

/** Returns the AWS action or the native method of a request. */
function actionOf(request: PlainRequest): string {
  const [name] = /\w+$/.exec(request.header("x-amz-target") ?? "") ?? [];
  if (name !== undefined) return name;
  const action = new URLSearchParams(Buffer.from(request.body).toString()).get("Action");
  return action ?? request.path.slice(request.path.lastIndexOf("/") + 1);
}
