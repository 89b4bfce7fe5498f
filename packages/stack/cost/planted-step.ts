/** A planted extra step, which proves that the cost check can fail. It exists only in a temporary bundle. */
import type { Patch } from "../../sim/planted/bug.ts";

/** The step has no effect on behaviour, so no other test could notice it. */
export const PLANTED_STEP: {
  readonly description: string;
  readonly caseName: string;
  readonly patch: Patch;
} = {
  description: "the client validates each message twice",
  caseName: "plain",
  patch: {
    file: "client/dist/producer/outgoing-message.js",
    find: "export function toOutgoingMessage(",
    replace: `export function toOutgoingMessage(...args) {
      toOutgoingMessageOnce(...args);
      return toOutgoingMessageOnce(...args);
    }
    function toOutgoingMessageOnce(`,
  },
};
