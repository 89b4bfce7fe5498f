/** Exports the campaign runner to other simulators. It needs Node.js and esbuild, so it is not part of the build. */
export { shrink } from "../shrink/shrink.ts";
export { readRegressions } from "./regressions.ts";
export { serveJobs } from "./run-job.ts";
export { runProgram } from "./run-program.ts";
export type { Choices, RunReport, Simulator } from "./simulator.ts";
