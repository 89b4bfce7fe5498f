/** The interface through which the parts of the courier use the leader's context. */
import type { LeaderContext } from "../proposals/leader-context.ts";

/** The calls and proposals of the courier's parts. They pass through the courier, which times its next poll by them. */
export interface CourierSteps extends Pick<LeaderContext, "call" | "isStopped"> {
  /** Proposes a command, and calls `ended` once it has been applied or lost. */
  proposeStep(command: Uint8Array, operations: number, ended: () => void): void;
}
