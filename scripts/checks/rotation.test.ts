/** Tests the choice of the tests of outside tools. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ROOT } from "../bootstrap.mjs";
import { omittedFor, ROTATION, readChange } from "./rotation.ts";

const TERRAFORM = "test/system/sdk/terraform.test.ts";
const OMITTED = ["0", "1", "2"].map((commit) => omittedFor({ commit, paths: [] }));

test("every path in the rotation exists", () => {
  const paths = ROTATION.flatMap(({ tests, files }) => [...tests, ...files]);
  expect(paths.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
});

test("each test runs in exactly one of the three shares", () => {
  for (const path of ROTATION.flatMap(({ tests }) => tests))
    expect(
      OMITTED.filter(({ tests }) => !tests.includes(path)),
      path,
    ).toHaveLength(1);
});

test.each([TERRAFORM, "docs/guides/terraform.md", "package-lock.json"])(
  "a change to %s runs the Terraform test out of turn",
  (path) => {
    expect(omittedFor({ commit: "0", paths: ["README.md"] }).tests).toContain(TERRAFORM);
    expect(omittedFor({ commit: "0", paths: [path] }).tests).not.toContain(TERRAFORM);
  },
);

test.each([{ ALL_RELEASES: "1" }, { CHANGED_SINCE: "no-such-commit" }])(
  "%o omits nothing",
  (env) => {
    expect(omittedFor(readChange(ROOT, env))).toEqual({ tests: [], tools: [] });
  },
);

test("no test that runs would be skipped because its tool is omitted", () => {
  const uses = readdirSync(join(ROOT, "test/system"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts"))
    .flatMap((name) => {
      const path = `test/system/${name}`;
      const matches = readFileSync(join(ROOT, path), "utf8").matchAll(/\bTOOLS\.(\w+)/g);
      return [...matches].map(([, tool]) => ({ path, tool }));
    });
  expect(uses).toContainEqual({ path: TERRAFORM, tool: "openTofu" });
  for (const { tests, tools } of OMITTED) {
    const running = uses.filter(({ path }) => !tests.some((prefix) => path.startsWith(prefix)));
    expect(running.filter(({ tool }) => tools.some((each) => each === tool))).toEqual([]);
  }
});
