/** The code of a running node. `kqueuey serve` loads it last, so that the founding check can run in the meantime. */
export { createLogger, startServer, tuneV8 } from "@kqueuey/server";
