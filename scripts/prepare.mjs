/**
 * npm's `prepare` hook. When another project installs this repository by its git URL, the hook builds the packages and
 * stages them in release/, which is what that project receives. Inside the repository it does nothing.
 */
import { isAbsolute, join, relative } from "node:path";
import { build, ROOT, requireNode, run } from "./bootstrap.mjs";

const start = relative(ROOT, process.env.INIT_CWD ?? ROOT);
// On Windows, the path to a folder on another drive is absolute.
if (start.startsWith("..") || isAbsolute(start)) {
  requireNode();
  await build();
  const program = join(ROOT, "scripts", "release", "stage.ts");
  const args = ["--import", "tsx", program, join(ROOT, "release")];
  process.exitCode = await run(process.execPath, args);
}
