/** The entry point of the `kqueuey` process. It configures V8 before it loads the rest of the program. */
import { provideBase64 } from "./process/base64.ts";
import { useCompileCache } from "./process/compile-cache.ts";
import { keepCompiledCode } from "./process/compiled-code.ts";

if (process.argv.includes("serve")) keepCompiledCode();
if (process.argv[2] === "serve" || process.argv[2] === "dev") useCompileCache();
provideBase64();
const { runProcess } = await import("./run-process.ts");
await runProcess();
