/** The entry point of an edge process. `kqueuey serve` starts it, and expects this file next to main.ts. */
import { keepCompiledCode } from "./process/compiled-code.ts";

keepCompiledCode();
await import("./run-edge.ts");
