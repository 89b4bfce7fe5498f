/** Tests which state file selects the development cluster. */
import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { findDevCluster } from "./discovery.ts";
import { DEV_FOLDER, DEV_STATE, processStart, writeState } from "./state-file.ts";

const LOCAL = "http://127.0.0.1:1";
const USER = process.getuid?.();

function createProject(): string {
  const project = mkdtempSync(join(tmpdir(), "kqueuey-discovery-"));
  onTestFinished(() => rmSync(project, { recursive: true }));
  return project;
}

function announce(folder: string, clientUrl = LOCAL, pid = process.pid): string {
  mkdirSync(join(folder, DEV_FOLDER), { recursive: true });
  const path = join(folder, DEV_FOLDER, DEV_STATE);
  const node = {
    id: 1,
    pid,
    clientUrl,
    peerAddress: "",
    dataDirectory: "",
    logFile: "",
    command: [],
  };
  writeState(path, {
    clusterId: "dev",
    launcher: { pid, startedAt: processStart(pid) },
    nodes: [node],
  });
  return path;
}

test("the nearest running cluster is found from a subfolder", () => {
  const project = createProject();
  announce(project, "http://127.0.0.1:2");
  announce(join(project, "a"));
  announce(join(project, "a/stopped"), "http://127.0.0.1:3", 0);
  expect(findDevCluster(join(project, "a/stopped/src"), USER)).toEqual({ endpoints: [LOCAL] });
});

test("a file that others can write, or that names a remote address, selects no cluster", () => {
  const project = createProject();
  chmodSync(announce(project), 0o664);
  expect(findDevCluster(project, USER)).toEqual({
    problem: expect.stringContaining("another user"),
  });
  announce(project, "http://127.0.0.1:1@example.com");
  expect(findDevCluster(project, USER)).toEqual({ problem: expect.stringContaining("not local") });
});

test("another user's file is reported in the current folder, and skipped in a parent folder", () => {
  const project = createProject();
  const path = announce(project);
  if (USER === 0) chownSync(path, 1, 1);
  const other = statSync(path).uid + 1;
  expect(findDevCluster(project, other)).toEqual({
    problem: expect.stringContaining("another user"),
  });
  expect(findDevCluster(join(project, "src"), other)).toBeUndefined();
});
