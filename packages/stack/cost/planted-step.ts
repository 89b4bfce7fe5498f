/** A planted extra step, which proves that the cost check can fail. It exists only in a temporary bundle. */
import type { Patch } from "../../sim/planted/bug.ts";

/** The step has no effect on behaviour, so no other test could notice it. */
export const PLANTED_STEP: {
  readonly description: string;
  readonly caseName: string;
  readonly patch: Patch;
} = {
  description: "every Raft message is encoded twice",
  caseName: "plain",
  patch: {
    file: "replica/dist/wire/raft-message.js",
    find: "export function encodeRaftMessage(",
    replace: `export function encodeRaftMessage(...args) {
      encodeRaftMessageOnce(...args);
      return encodeRaftMessageOnce(...args);
    }
    function encodeRaftMessageOnce(`,
  },
};
