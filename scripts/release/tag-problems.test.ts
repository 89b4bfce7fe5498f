/** Tests the version check of the publishing workflow on the repository's own manifests. */
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ROOT } from "../bootstrap.mjs";
import { VERSION } from "./manifest.ts";
import { tagProblems } from "./tag-problems.ts";

function repositoryWith(heading: string): string {
  const root = mkdtempSync(join(tmpdir(), "kqueuey-tag-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  for (const name of ["package.json", "packages", "deploy"]) {
    symlinkSync(join(ROOT, name), join(root, name));
  }
  writeFileSync(join(root, "CHANGELOG.md"), `# Changelog\n\n## ${heading}\n\n## 0.1.0\n`);
  return root;
}

test("the tag of the current version is accepted", () => {
  expect(tagProblems(repositoryWith(VERSION), `v${VERSION}`)).toEqual([]);
});

test("the tag of another version is refused for every version field", () => {
  expect(tagProblems(repositoryWith(VERSION), "v0.1.0")).toHaveLength(6);
});

test("a tag is refused while the changelog has unreleased changes", () => {
  expect(tagProblems(repositoryWith("Unreleased"), `v${VERSION}`)).toEqual([
    `the tag is v${VERSION}, but CHANGELOG.md has ## Unreleased`,
  ]);
});

test.each(["", "1.2.3", "v1.2", "v1.2.3-rc.1"])("the malformed tag '%s' is refused", (tag) => {
  expect(tagProblems(ROOT, tag)).toEqual([expect.stringContaining("must have the form")]);
});
