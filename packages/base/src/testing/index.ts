/** Test support that does not depend on any test runner. Failures are thrown. */
export type { ScriptCommand, ScriptResult } from "./datadriven.ts";
export { parseScript, runScript } from "./datadriven.ts";
