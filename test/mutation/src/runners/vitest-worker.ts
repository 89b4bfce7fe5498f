/**
 * The child process of `VitestProcess`. One Vitest instance serves all runs, so only the replaced file is recompiled.
 * It is a separate process so that a hanging test can be killed.
 */
import { join } from "node:path";
import process from "node:process";
import { createVitest } from "vitest/node";
import type { TestRequest } from "./test-runner.ts";
import type { TestResponse } from "./worker-process.ts";

const replaced = { path: "", source: "" };
const root = process.argv[2] ?? process.cwd();
const dev = { conditions: ["dev"] };
const vitest = await createVitest(
  "test",
  {
    root,
    config: false,
    watch: false,
    pool: "threads",
    maxWorkers: 1,
    reporters: [{}],
    silent: true,
    include: ["packages/**/*.test.ts"],
    testTimeout: 60_000,
  },
  {
    resolve: dev,
    ssr: { resolve: dev },
    plugins: [
      {
        name: "mutant",
        enforce: "pre",
        load: (id) => (id.split("?")[0] === replaced.path ? replaced.source : undefined),
      },
    ],
  },
);
await vitest.standalone();

async function run({ file, source, test }: TestRequest): Promise<TestResponse> {
  if (replaced.path !== "") vitest.invalidateFile(replaced.path);
  replaced.path = file === undefined ? "" : join(root, file);
  replaced.source = source;
  if (file !== undefined) vitest.invalidateFile(replaced.path);
  const specification = vitest.getRootProject().createSpecification(join(root, test));
  const { testModules, unhandledErrors } = await vitest.runTestSpecifications([specification]);
  process.exitCode = 0;
  return { failed: unhandledErrors.length > 0 || testModules.some((module) => !module.ok()) };
}

process.on("message", (request: TestRequest) => {
  run(request).then(
    (response) => process.send?.(response),
    () => process.send?.({ failed: true }),
  );
});
process.send?.("ready");
