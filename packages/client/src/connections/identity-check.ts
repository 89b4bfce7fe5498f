/**
 * Finds out which cluster an advertised address leads to, before any credentials are sent there. The same name can
 * resolve to a node of another cluster, for example in another Kubernetes namespace. The check prevents accidents; only
 * TLS protects against a server that lies about its identity.
 */
import { CLUSTER_HEADER, errorMessage } from "@kqueuey/contract";
import type { SocketEvents, StreamSocket, Transport } from "../api/transport.ts";

/**
 * Sends an HTTP request to a node and follows no redirects. It rejects with `UNAVAILABLE` only if the request was
 * certainly not sent, and then sets `details.tls` if TLS was the reason.
 */
export type ClusterFetch = (
  url: URL,
  init: {
    readonly method?: string;
    readonly headers: Readonly<Record<string, string>>;
    readonly body?: string | null;
    readonly signal: AbortSignal;
  },
) => Promise<Response>;

/** Returns the identity that the node at an HTTP URL reports. A server that is not a node reports none. */
export async function reportedIdentity(
  send: ClusterFetch,
  address: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const response = await send(new URL(`${address}/healthz`), { headers: {}, signal });
  await response.body?.cancel();
  return response.headers.get(CLUSTER_HEADER) ?? undefined;
}

/** Returns a transport that opens each connection only if `accepts` returns true for the node's identity. */
export function checkingIdentity(
  transport: Transport,
  accepts: (identity: string | undefined) => boolean,
): Transport {
  const identify = transport.identify?.bind(transport);
  if (identify === undefined) return transport;
  const connect = (url: string, events: SocketEvents, authorization?: string): StreamSocket => {
    const checking = new AbortController();
    let socket: StreamSocket | undefined;
    identify(url, checking.signal)
      .then((identity) => {
        checking.signal.throwIfAborted();
        if (accepts(identity)) socket = transport.connect(url, events, authorization);
        else events.closed("the node did not report the identity of this client's cluster");
      })
      .catch((error: unknown) => events.closed(errorMessage(error)));
    return {
      send: (bytes) => socket?.send(bytes),
      ping: () => socket?.ping(),
      terminate: () => (socket === undefined ? checking.abort() : socket.terminate()),
      bufferedBytes: () => socket?.bufferedBytes() ?? 0,
      receivedBytes: () => socket?.receivedBytes?.() ?? 0,
    };
  };
  return { connect, timers: transport.timers, random: () => transport.random() };
}
