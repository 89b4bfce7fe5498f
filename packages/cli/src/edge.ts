/** The entry point of an edge process. `kqueuey serve` starts it, and expects this file next to main.ts. */
import { provideBase64 } from "./process/base64.ts";
import { keepCompiledCode } from "./process/compiled-code.ts";

keepCompiledCode();
provideBase64();
await import("./run-edge.ts");
