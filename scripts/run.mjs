/** `node scripts/run.mjs [--no-build] FILE.ts …`: install and build if needed, then run a TypeScript program. */
import { join } from "node:path";
import { build, ensureInstalled, ROOT, requireNode, run } from "./bootstrap.mjs";

/** These programs need POSIX signals, process groups or a POSIX shell. */
const POSIX_ONLY = /^(test\/system\/|scripts\/checks\/main\.ts (quick|core|gate|full))/;

requireNode();
const [first, ...rest] = process.argv.slice(2);
const bare = first === "--no-build";
const [file, ...args] = bare ? rest : [first, ...rest];
if (process.platform === "win32" && POSIX_ONLY.test(`${file} ${args[0]}`)) {
  console.error("KQueuey's own system tests do not run on Windows. Run this command in WSL.");
  process.exit(2);
}
await ensureInstalled();
// The test suites build as one of their own checks, so that a compile error appears in their summary.
if (!bare) await build();
// Without a build, the `dev` condition resolves the packages to their sources.
const from = bare ? ["--conditions=dev"] : [];
const program = [...from, "--import", "tsx", join(ROOT, file), ...args];
process.exitCode = await run(process.execPath, program);
