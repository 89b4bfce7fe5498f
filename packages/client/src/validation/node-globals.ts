/** Detects Jest's jsdom environment, which removes globals that the client needs. */
import { KQueueyError } from "@kqueuey/contract";

/** Throws UNSUPPORTED in that environment. Importing and creating a client still work, for tests that never call it. */
export function checkNodeGlobals(): void {
  if ("TextEncoder" in globalThis) return;
  const text =
    "the client needs the globals of Node.js, which jsdom has removed: start the test file with a docblock that says @jest-environment node";
  throw new KQueueyError("UNSUPPORTED", text);
}
