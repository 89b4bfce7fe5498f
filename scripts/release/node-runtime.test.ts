/** Checks that everything that a release ships or is built with has the same version of Node. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ROOT } from "../bootstrap.mjs";
import { runtimeFor } from "./node-runtime.ts";

const read = (file: string): string => readFileSync(join(ROOT, file), "utf8");

test("the Linux archive, the base image and the job that publishes to npm have the version in .nvmrc", () => {
  const version = read(".nvmrc").trim();
  expect(runtimeFor("linux-x64").version).toBe(version);
  expect(read("deploy/docker/Dockerfile").match(/^ARG BASE_IMAGE=.*/gm)).toEqual([
    `ARG BASE_IMAGE=docker.io/library/node:${version}-slim`,
  ]);
  expect(read(".github/workflows/ci.yml").match(/node-version: ".*"/g)).toEqual([
    `node-version: "${version}"`,
  ]);
});
