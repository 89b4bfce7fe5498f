/**
 * Creates the failures that the memory budget causes. Nodes of release 1.1.0 neither send nor read the reason of a
 * failure, and recognise these failures by fixed phrases. The type of the message therefore requires such a phrase.
 */
import { type Failure, type FailureReason, failure } from "./engine-request.ts";

/** No queue name can contain one of these phrases. */
const PHRASES = ["a node has no memory", "a node's memory"] as const;

type MemoryMessage = `${string}${(typeof PHRASES)[number]}${string}`;

/** Creates the failure of a command for which a node has no memory. */
export function memoryFailure(
  code: Failure["code"],
  message: MemoryMessage,
  reason: FailureReason = "memory-full",
): Failure {
  return failure(code, message, reason);
}

/** Infers the reason of a failure from a leader of release 1.1.0. The other reasons arise on the caller's own node. */
export function inferReason(message: string): FailureReason | undefined {
  if (!PHRASES.some((phrase) => message.includes(phrase))) return undefined;
  return message.startsWith("the backlog of ") ? "backlog-full" : "memory-full";
}
