/** The invariant checks of the engine. Only the simulators import this entry point, so no release contains them. */
export { NodeInvariants } from "./node-invariants.ts";
