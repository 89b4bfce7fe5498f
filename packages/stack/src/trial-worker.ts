/** Entry point of the stack simulator's worker threads. */
import { serveJobs } from "@kqueuey/sim/campaign";
import { STACK_SIMULATOR } from "./run/simulator.ts";

serveJobs(STACK_SIMULATOR.execute);
