/**
 * Creates and recognises the failures that the memory budget causes. They share their error codes with the limits that
 * users configure, and a reply between nodes carries only a code and a message. The type of the message therefore
 * requires one of a few fixed phrases, so a message that would not be recognised does not compile.
 */
import { type Failure, failure } from "../api/engine-request.ts";

/** Nodes of other versions send these phrases too, so they must not change. No queue name can contain one. */
const PHRASES = ["a node has no memory", "a node's memory"] as const;

type MemoryMessage = `${string}${(typeof PHRASES)[number]}${string}`;

/** Creates the failure of a command for which a node has no memory. */
export function memoryFailure(code: Failure["code"], message: MemoryMessage): Failure {
  return failure(code, message);
}

/** Returns true for a failure from `memoryFailure`, and for an error that quotes its message. */
export function isMemoryFailure({ message }: Pick<Failure, "message">): boolean {
  return PHRASES.some((phrase) => message.includes(phrase));
}
