/** Entry point of `npm run sim`, which runs campaigns of simulations. `--help` lists the options and exit codes. */
import { ENGINE_SIMULATOR } from "./campaign/engine-simulator.ts";
import { runProgram } from "./campaign/run-program.ts";

process.exitCode = await runProgram(ENGINE_SIMULATOR, process.argv.slice(2), console);
