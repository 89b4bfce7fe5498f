/**
 * Checks the identity that an edge reports against the node's current state. An edge may have authenticated its caller
 * with a secret that has expired since, or before authentication was turned on.
 */
import { KQueueyError } from "@kqueuey/contract";
import { type AccessControl, ANONYMOUS } from "../../auth/access-control.ts";
import type { RemoteCaller } from "../protocol.ts";

/** Returns the caller's principal as of now. */
export function currentPrincipal(
  access: Pick<AccessControl, "principalOf">,
  { principal, secret }: RemoteCaller,
): string {
  if (secret === undefined) return principal;
  return secret === "" ? ANONYMOUS : access.principalOf(principal, secret);
}

/** Returns a retryable error if the edge skipped the verification of a signature that is now required. */
export function checkVerified(
  access: Pick<AccessControl, "authenticate">,
  { secret }: RemoteCaller,
): KQueueyError | undefined {
  if (secret !== undefined || access.authenticate === undefined) return undefined;
  const text = "authentication was turned on while the request was in progress: retry it";
  return new KQueueyError("UNAVAILABLE", text);
}
