/** Tests the data directory lock with live, dead, remote and copied holders. */
import { type ChildProcess, spawn } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { lockDirectory } from "./directory-lock.ts";

let root = "";
const children: ChildProcess[] = [];

beforeEach(() => {
  root = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-lock-"));
});

afterEach(() => {
  for (const child of children.splice(0)) child.kill("SIGKILL");
  fs.rmSync(root, { recursive: true, force: true });
});

/** Writes a lock file as another holder would. */
function leaveLock(content: string): string {
  const file = path.join(root, "lock-other");
  fs.writeFileSync(file, content);
  return file;
}

/** Spawns an idle process. */
function sleeper(): ChildProcess {
  const child = spawn(process.execPath, ["-e", "setTimeout(() => {}, 60000)"], { stdio: "ignore" });
  children.push(child);
  return child;
}

async function killed(child: ChildProcess): Promise<void> {
  const ended = new Promise((resolve) => child.once("exit", resolve));
  child.kill("SIGKILL");
  await ended;
}

function startOf(pid: number | undefined): string {
  const stat = fs.readFileSync(`/proc/${pid}/stat`, "utf8");
  return stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19] ?? "";
}

const onLinux = test.runIf(process.platform === "linux");

describe("lockDirectory", () => {
  test("a directory is created, locked, and can be locked again after release", async () => {
    const directory = path.join(root, "deep", "data");
    const release = await lockDirectory(directory);
    expect(fs.readdirSync(directory)).toHaveLength(1);
    await release();
    expect(fs.readdirSync(directory)).toEqual([]);
    await (await lockDirectory(directory))();
  });

  test("locking fails on a full disk and leaves no files behind", async () => {
    const full = vi.spyOn(fs.promises, "rename").mockRejectedValueOnce(new Error("ENOSPC"));
    await expect(lockDirectory(root)).rejects.toMatchObject({ code: "CONFIG_INVALID" });
    expect(fs.readdirSync(root)).toEqual([]);
    full.mockRestore();
  });

  test("locking a directory in use fails with the holder's process id and changes nothing", async () => {
    const release = await lockDirectory(root);
    const before = fs.readdirSync(root);
    await expect(lockDirectory(root)).rejects.toMatchObject({
      code: "CONFIG_INVALID",
      message: `the data directory ${root} is in use by process ${process.pid}: stop that process or choose another directory`,
    });
    expect(fs.readdirSync(root)).toEqual(before);
    await release();
  });

  test("at most one of many concurrent attempts gets the lock", async () => {
    leaveLock("torn by a cra");
    const attempts = await Promise.allSettled(Array.from({ length: 8 }, () => lockDirectory(root)));
    const locked = attempts.filter((result) => result.status === "fulfilled");
    expect(locked.length).toBeLessThanOrEqual(1);
    expect(fs.readdirSync(root)).toHaveLength(locked.length);
    for (const { value: release } of locked) await release();
    await (await lockDirectory(root))();
  });

  onLinux("the lock of a killed process can be taken over", async () => {
    const child = sleeper();
    const holder = { ...(await lockOf(root)), pid: child.pid, started: startOf(child.pid) };
    leaveLock(JSON.stringify(holder));
    await expect(lockDirectory(root)).rejects.toThrow(`in use by process ${child.pid}`);
    await killed(child);
    await (await lockDirectory(root))();
  });

  onLinux("a lock can be taken over if its process id was reused by another process", async () => {
    const holder = { ...(await lockOf(root)), pid: process.pid, started: "1" };
    leaveLock(JSON.stringify(holder));
    await (await lockDirectory(root))();
  });

  test.runIf(fs.existsSync("/bin/ps"))(
    "a reused process id is also detected without /proc",
    async ({ onTestFinished }) => {
      const { readFile } = fs.promises;
      const spy = vi
        .spyOn(fs.promises, "readFile")
        .mockImplementation((file, options) =>
          typeof file === "string" && file.startsWith("/proc/")
            ? Promise.reject(new Error("ENOENT"))
            : readFile(file, options),
        );
      onTestFinished(() => spy.mockRestore());
      const release = await lockDirectory(root);
      await expect(lockDirectory(root)).rejects.toThrow("in use by process");
      await release();
      const holder = await lockOf(root);
      expect(holder).toMatchObject({ started: "", startDate: expect.stringMatching(/\d{4}$/) });
      leaveLock(JSON.stringify({ ...holder, startDate: undefined }));
      await expect(lockDirectory(root)).rejects.toThrow("in use by process");
      leaveLock(JSON.stringify({ ...holder, startDate: "Mon Jan  1 00:00:00 2024" }));
      await (await lockDirectory(root))();
    },
  );

  onLinux("a lock from an earlier boot or a stopped container can be taken over", async () => {
    leaveLock(JSON.stringify({ ...(await lockOf(root)), space: "another boot pid:[1]" }));
    await (await lockDirectory(root))();
  });

  onLinux(
    "a lock refreshed by another host is respected even if that host's clock is an hour behind",
    async () => {
      const holder = { ...(await lockOf(root)), space: "another host pid:[1]", pid: 7 };
      const file = leaveLock(JSON.stringify(holder));
      let behind = Date.now() - 3_600_000;
      const refreshing = setInterval(() => {
        behind += 100;
        fs.utimesSync(file, new Date(behind), new Date(behind));
      }, 100);
      try {
        await expect(lockDirectory(root)).rejects.toThrow("in use by process 7");
      } finally {
        clearInterval(refreshing);
      }
    },
  );

  onLinux(
    "a copy of a directory in use is rejected as a copy until its lock file is deleted",
    async () => {
      const original = path.join(root, "original");
      const copy = path.join(root, "copy");
      const release = await lockDirectory(original);
      fs.cpSync(original, copy, { recursive: true });
      const before = fs.readdirSync(copy);
      await expect(lockDirectory(copy)).rejects.toThrow(
        `${copy} is a copy of the one that process ${process.pid} is using`,
      );
      expect(fs.readdirSync(copy)).toEqual(before);
      await release();
      for (const name of before) fs.rmSync(path.join(copy, name));
      await (await lockDirectory(copy))();
    },
  );

  test("the holder is notified when its lock file is removed", async () => {
    await new Promise<void>((resolve, reject) => {
      lockDirectory(root, resolve).then(() => {
        for (const name of fs.readdirSync(root)) fs.rmSync(path.join(root, name));
      }, reject);
    });
  });

  test("locking a path that is not a directory fails with CONFIG_INVALID", async () => {
    const file = path.join(root, "file");
    fs.writeFileSync(file, "");
    await expect(lockDirectory(file)).rejects.toMatchObject({ code: "CONFIG_INVALID" });
  });
});

/** Returns the content of a lock file that this process would write. */
async function lockOf(directory: string): Promise<Record<string, unknown>> {
  const release = await lockDirectory(directory);
  const name = fs.readdirSync(directory)[0] ?? "";
  const content: unknown = JSON.parse(fs.readFileSync(path.join(directory, name), "utf8"));
  await release();
  return { ...Object(content), id: "other" };
}
