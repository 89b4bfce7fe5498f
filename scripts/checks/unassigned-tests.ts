/**
 * Checks that each test file of the repository is in exactly one Vitest project, and that `npm run test:full` runs that
 * project. A file in a new folder would otherwise never run.
 */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { createVitest } from "vitest/node";
import { ROOT } from "../bootstrap.mjs";
import { kindOf } from "./report.ts";
import { suites } from "./suites.ts";

/** These are tests as a user writes them. `examples/shop.test.ts` and `install/install.test.ts` run them. */
const RUN_BY_SYSTEM_TESTS = [
  "examples/shop/test/payments.test.ts",
  "test/system/install/programs/jsdom.test.cjs",
  "test/system/install/programs/order.test.cjs",
];

const listing = ["ls-files", "--cached", "--others", "--exclude-standard"];
const files = execFileSync("git", listing, { cwd: ROOT, encoding: "utf8" })
  .split("\n")
  .filter((path) => !RUN_BY_SYSTEM_TESTS.includes(path))
  .filter((path) => /\.test\.[cm]?[jt]sx?$/.test(path) && existsSync(join(ROOT, path)));

const vitest = await createVitest("test", { root: ROOT, watch: false });
const specifications = await vitest.globTestSpecifications();
await vitest.close();

const kinds = (suites(ROOT).get("full") ?? []).flat().flatMap((check) => check.kinds ?? []);
for (const path of files) {
  const projects = specifications
    .filter(({ moduleId }) => moduleId === join(ROOT, path))
    .map(({ project }) => project.name)
    .filter((name) => kinds.some((kind) => name.startsWith(kind)));
  if (projects.length === 1) continue;
  console.error(
    `${path} runs in ${projects.length} projects [${projects.join(", ")}]. ` +
      `Rename it, or change vitest.config.ts, so that it runs only in "${kindOf(`/${path}`)}".`,
  );
  process.exitCode = 1;
}
