/** The entry point of the `kqueuey` process. It configures V8 before it loads the rest of the program. */
import { keepCompiledCode } from "./process/compiled-code.ts";

if (process.argv.includes("serve")) keepCompiledCode();
const { runProcess } = await import("./run-process.ts");
await runProcess();
