/** Compares a release tag with every version that would be published. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

const MANIFEST_VERSION = /"version": "(.*?)"/;
const CHART = "deploy/helm/kqueuey/Chart.yaml";
const VERSION_FIELDS: readonly (readonly [file: string, pattern: RegExp])[] = [
  ["package.json", MANIFEST_VERSION],
  ["packages/cli/package.json", MANIFEST_VERSION],
  ["packages/client/package.json", MANIFEST_VERSION],
  [CHART, /^version: (.*)/m],
  [CHART, /^appVersion: (.*)/m],
  ["CHANGELOG.md", /^## (\S+)/m],
];

/** Returns the reasons why the repository at `root` cannot be published under `tag`. */
export function tagProblems(root: string, tag: string): string[] {
  // Pre-releases are refused, because the workflow publishes every version as `latest`.
  const [, version] = /^v(\d+\.\d+\.\d+)$/.exec(tag) ?? [];
  if (version === undefined) return [`the tag "${tag}" must have the form v1.2.3`];
  return VERSION_FIELDS.flatMap(([file, pattern]) => {
    const [text = "no version", found] = pattern.exec(readFileSync(join(root, file), "utf8")) ?? [];
    return found === version ? [] : [`the tag is ${tag}, but ${file} has ${text}`];
  });
}
