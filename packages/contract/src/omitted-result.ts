/**
 * The value that a worker stores in place of a result that is too large or cannot be serialised. A unique job must not
 * fail for that reason if no sender had asked for its result, but a caller that joins it later needs to know the cause.
 * The value is stored atomically with the acknowledgement, and a node returns it as the job's `failure`.
 */

declare const TextEncoder: new () => { encode(text: string): Uint8Array };
declare const TextDecoder: new () => { decode(bytes: Uint8Array): string };

/** The first byte is not valid UTF-8, so no text result can start with this prefix. */
const PREFIX = Array.from("\xffkqueuey.omitted:", (character) => character.charCodeAt(0));

/** Returns the value that stands for a result which was omitted for `reason`. */
export function encodeOmittedResult(reason: string): Uint8Array {
  return Uint8Array.from([...PREFIX, ...new TextEncoder().encode(reason)]);
}

/** Returns why the result was omitted, or undefined if `value` is an ordinary result. */
export function decodeOmittedResult(value: Uint8Array): string | undefined {
  if (!PREFIX.every((byte, at) => value[at] === byte)) return undefined;
  return new TextDecoder().decode(value.subarray(PREFIX.length));
}
