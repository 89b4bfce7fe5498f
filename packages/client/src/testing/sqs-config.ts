/** Connects an SQS or SNS client of the AWS SDK for JavaScript to an in-process cluster, without a network. */

import { KQueueyError } from "@kqueuey/contract";
import type { MemoryEndpoints, PlainRequest, PlainResponse } from "@kqueuey/server/testing";
import type {
  SdkRequest,
  SdkResponse,
  SdkSignal,
  SqsClientConfig,
} from "../api/test-cluster-types.ts";
import { noop } from "../async/noop.ts";

/** Builds the SDK configuration. `onActivity` is called at the start and end of each request, for the virtual clock. */
export function sqsConfig(
  endpoints: Pick<MemoryEndpoints, "request">,
  endpoint: string,
  onActivity: () => void,
): SqsClientConfig {
  return {
    endpoint,
    region: "us-east-1",
    credentials: { accessKeyId: "TEST", secretAccessKey: "test" },
    requestHandler: {
      async handle(request, { abortSignal } = {}) {
        const disconnect = new AbortController();
        const endAbort = onAbort(abortSignal, () => disconnect.abort());
        try {
          const response = endpoints.request(plainRequest(request, disconnect.signal));
          onActivity();
          return { response: sdkResponse(await response) };
        } catch (error) {
          if (!disconnect.signal.aborted) throw error;
          // The SDK recognises a deliberate abort by this error name.
          throw Object.assign(new Error("Request aborted", { cause: error }), {
            name: "AbortError",
          });
        } finally {
          endAbort();
          onActivity();
        }
      },
      updateHttpClientConfig: noop,
      httpHandlerConfigs: () => ({}),
      destroy: noop,
    },
  };
}

function plainRequest(request: SdkRequest, signal: AbortSignal): PlainRequest {
  const { method, protocol, hostname, port, path, query = {} } = request;
  const headers = new Map(
    Object.entries(request.headers).map(([name, value]) => [name.toLowerCase(), value]),
  );
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    for (const one of [value ?? ""].flat()) parameters.append(name, one);
  }
  return {
    method,
    path,
    query: parameters.toString(),
    header: (name) => headers.get(name),
    headers: Object.fromEntries(headers),
    body: bytesOf(request.body),
    origin: `${protocol}//${hostname}${port === undefined ? "" : `:${port}`}`,
    signal,
  };
}

function bytesOf(body: unknown): Uint8Array {
  if (body === undefined || body === null) return new Uint8Array();
  if (typeof body === "string") return new TextEncoder().encode(body);
  if (body instanceof Uint8Array) return body;
  throw new KQueueyError(
    "UNSUPPORTED",
    "the test cluster supports only AWS requests whose body is a string or bytes",
  );
}

function sdkResponse({ status, headers, body }: PlainResponse): SdkResponse {
  const entries = Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]);
  return { statusCode: status, headers: Object.fromEntries(entries), body: bytesOf(body) };
}

/** Subscribes to a signal. The SDK's own signals have only `onabort`, whereas native signals emit events. */
function onAbort(signal: SdkSignal | undefined, run: () => void): () => void {
  if (signal === undefined) return noop;
  if (signal.aborted) run();
  if (signal instanceof AbortSignal) {
    signal.addEventListener("abort", run, { once: true });
    return () => signal.removeEventListener("abort", run);
  }
  Object.assign(signal, { onabort: run });
  return noop;
}
