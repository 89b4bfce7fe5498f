/** Entry point of `npm run sim:stack`, which runs campaigns of stack simulations. `--help` lists the options. */
import { runProgram } from "@kqueuey/sim/campaign";
import { STACK_SIMULATOR } from "./run/simulator.ts";

const program = {
  ...STACK_SIMULATOR,
  script: "sim:stack",
  summary: "Simulates servers, clients and workers under virtual time, with faults and checks.",
  worker: new URL("./trial-worker.ts", import.meta.url),
  regressions: new URL("../seeds/regressions.json", import.meta.url),
};

process.exitCode = await runProgram(program, process.argv.slice(2), console);
