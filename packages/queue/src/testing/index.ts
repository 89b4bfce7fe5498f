/** Test support that needs the internals of the state machine. */
export { ageCheckpoint, type MachineAge } from "./age-checkpoint.ts";
