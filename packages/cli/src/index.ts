/** The `kqueuey` command as a function, for programs that embed it or generate its documentation. */
export type { CliContext, ConnectOptions } from "./environment.ts";
export { EXIT_CODE, EXIT_CODE_HELP } from "./errors/exit-code.ts";
export { runCli } from "./program.ts";
