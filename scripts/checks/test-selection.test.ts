/** Tests that the lists of test files match the repository. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ROOT } from "../bootstrap.mjs";
import { kindOf } from "./report.ts";
import { suites } from "./suites.ts";
import { BOUNDARY_TESTS, CORE_SYSTEM_TESTS, SMOKE_TEST } from "./test-selection.ts";

test("every listed test file and folder exists", () => {
  const paths = [SMOKE_TEST, ...CORE_SYSTEM_TESTS, ...BOUNDARY_TESTS];
  expect(paths.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
});

test("the suites of .ci/run together run each kind of test once, except the extended tests", () => {
  const kindsOf = (suite: string): string[] =>
    (suites(ROOT).get(suite) ?? []).flat().flatMap(({ kinds = [] }) => kinds);
  const gate = ["quick", "core", "gate"].flatMap(kindsOf);
  expect([...gate, "extended"].toSorted()).toEqual([...new Set(kindsOf("full"))].toSorted());
});

const PACKAGES = readdirSync(join(ROOT, "packages")).filter((name) => !name.startsWith("."));

test.each(PACKAGES)("npm test runs unit tests of the package %s", (name) => {
  const kinds = readdirSync(join(ROOT, "packages", name, "src"), {
    recursive: true,
    encoding: "utf8",
  })
    .filter((path) => path.endsWith(".test.ts"))
    .map((path) => kindOf(`/packages/${name}/src/${path}`));
  expect(kinds).toContain("unit");
});
