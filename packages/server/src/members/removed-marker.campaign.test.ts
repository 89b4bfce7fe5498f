/** Tests the marker file of a removed node. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { isMarkedRemoved, markRemoved } from "./removed-marker.ts";

test("markRemoved does not throw if the marker cannot be written", () => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-removed-"));
  onTestFinished(() => fs.rmSync(directory, { recursive: true, force: true }));
  const draft = path.join(directory, "removed.tmp");
  fs.mkdirSync(draft);
  markRemoved(directory);
  expect(isMarkedRemoved(directory)).toBe(false);
  fs.rmdirSync(draft);
  markRemoved(directory);
  expect(isMarkedRemoved(directory)).toBe(true);
});
