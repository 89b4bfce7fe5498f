/**
 * The calls that only `kqueuey move` needs. They are not members of `ClusterClient`, because a new member would break
 * the complete test doubles of that type.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { CallOptions } from "../api/call-options.ts";
import type { ImportedMessage, ImportResult } from "../api/export-types.ts";

/**
 * The further calls of every client that `createClient` returns.
 * @hidden
 */
export interface MoveCalls {
  /** Stores up to 1,000 exported messages, none of which replaces a newer one. After an error, repeat the call. */
  importMessages(
    name: string,
    messages: readonly ImportedMessage[],
    options?: CallOptions,
  ): Promise<readonly ImportResult[]>;
  /** Compares and sets the token of the lock that `kqueuey move` holds, and returns the result. "" means free. */
  lockExport(name: string, expected: string, token: string, options?: CallOptions): Promise<string>;
}

/**
 * Returns these calls of a client. For a client of an earlier release, they reject with `UNSUPPORTED`.
 * @hidden
 */
export function moveCallsOf(client: object): MoveCalls {
  if (hasMoveCalls(client)) return client;
  const refuse = (): Promise<never> =>
    Promise.reject(new KQueueyError("UNSUPPORTED", "the client is older than release 1.1.0"));
  return { importMessages: refuse, lockExport: refuse };
}

function hasMoveCalls(client: object): client is MoveCalls {
  return "importMessages" in client && "lockExport" in client;
}
