/** The parts of a command's context that need the client library. */
import { type ClusterClient, createClient, linesOf } from "@kqueuey/client";
import type { ConnectOptions } from "../environment.ts";

/** Creates a client that identifies itself to the cluster as `name`. */
export function connect(
  endpoints: readonly string[],
  { timeoutMs, accessKey, ca, onWaiting }: ConnectOptions,
  name: string,
): ClusterClient {
  return createClient({
    endpoints,
    name,
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
    ...(accessKey === undefined ? {} : { accessKey }),
    ...(ca === undefined ? {} : { tls: { ca } }),
    ...(onWaiting === undefined ? {} : { onWaiting }),
  });
}

/** Returns the lines of standard input. */
export function inputLines(): AsyncIterable<string | Uint8Array> {
  return linesOf(process.stdin);
}
