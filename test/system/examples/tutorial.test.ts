/** Follows the tutorial on a development cluster. Each step builds on the earlier ones. */
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Program } from "../harness/node-process.ts";
import { freePortBase } from "../harness/ports.ts";
import { followStep, ROOT, readSteps } from "./tutorial-runner.ts";

const STEPS = readSteps();

test("the files that the tutorial builds equal those of examples/shop", () => {
  const files = new Map<string, string>();
  for (const action of STEPS.flatMap((step) => step.actions)) {
    if (action.kind === "write")
      files.set(action.path, (files.get(action.path) ?? "") + action.text);
  }
  expect(files.size).toBe(5);
  for (const [path, text] of files) {
    expect(text, path).toBe(readFileSync(join(ROOT, "examples/shop", path), "utf8"));
  }
});

describe("the tutorial", () => {
  let folder: string;
  let port: number;
  let cluster: Program;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "kqueuey-tutorial-"));
    symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
    port = await freePortBase([0, 1, 10, 11, 20, 21]);
    // `npm start` runs this command after a build, which would replace files that other tests are using.
    cluster = new Program(["dev", "--port", String(port)], { cwd: folder });
    await cluster.waitForOutput(/KQueuey is running/);
  });

  afterAll(async () => {
    cluster.signal("SIGINT");
    await cluster.ended();
    rmSync(folder, { recursive: true, force: true });
  });

  for (const step of STEPS) {
    test(`the step "${step.title}" works as the tutorial shows`, async ({ skip }) => {
      skip(step.lacksPython, "python3 is not installed");
      await followStep(step, folder, `http://127.0.0.1:${port}`);
    });
  }
});
