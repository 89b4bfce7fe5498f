/** Tests how a node handles a backup process that misbehaves. Each test supplies the script of that process. */
import { ChildProcess } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { type BackupJob, type BackupProcessDeps, runBackupProcess } from "./backup-process.ts";

const JOB: BackupJob = {
  task: "take",
  recordedAtMs: undefined,
  location: "/mnt/a",
  retain: { count: 1 },
  clusterId: "c",
  identity: "i",
  nodeId: 1,
  storageDirectory: "data",
};

function run(script: string, deps: Partial<BackupProcessDeps> = {}) {
  return runBackupProcess(JOB, {
    command: ["-e", `process.on("message", () => { ${script} })`],
    signal: new AbortController().signal,
    spareBytes: () => 1e9,
    openBackup: () => Promise.reject(new Error("no quorum")),
    ...deps,
  });
}

test.each([
  ["crashes", "process.exit(3)", "exit code 3"],
  [
    "uses too much memory",
    'process.send({ kind: "progress", residentBytes: 2e9 })',
    "too little free memory",
  ],
  ["gets no snapshot", 'process.send({ kind: "stream" })', "no quorum"],
])("a backup fails if its process %s", async (_what, script, reason) => {
  await expect(run(script)).rejects.toThrow(reason);
});

test("cancelling a backup whose process reads nothing releases the snapshots", async () => {
  const stopping = new AbortController();
  const release = vi.fn();
  async function* stream(): AsyncGenerator<Uint8Array, void> {
    setImmediate(() => stopping.abort());
    for (;;) yield new Uint8Array(4_000_000);
  }
  const openBackup = async () => ({ length: 0, stream, release });
  const backup = run('process.send({ kind: "stream" })', { signal: stopping.signal, openBackup });
  await expect(backup).rejects.toThrow("stopping");
  await expect.poll(() => release).toHaveBeenCalledOnce();
});

test("a process that stalls for 20 minutes after its last progress is killed, and the snapshots are released", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const kill = vi.spyOn(ChildProcess.prototype, "kill");
  onTestFinished(() => kill.mockRestore());
  const release = vi.fn();
  async function* stream(): AsyncGenerator<Uint8Array, void> {
    for (;;) yield new Uint8Array(4_000_000);
  }
  const requests = new EventEmitter();
  const openBackup = async () => {
    requests.emit("stream");
    return { length: 0, stream, release };
  };
  const block = "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60_000)";
  const failed = vi.fn();
  run(`process.send({ kind: "stream" }, () => ${block})`, { openBackup }).catch(failed);
  vi.advanceTimersByTime(19 * 60_000);
  await once(requests, "stream");
  await vi.advanceTimersByTimeAsync(19 * 60_000);
  expect(failed).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(2 * 60_000);
  expect(String(failed.mock.lastCall)).toContain("no progress for 20 minutes: check that /mnt/a");
  const signals = () =>
    kill.mock.contexts.map((child) => child instanceof ChildProcess && child.signalCode);
  await expect.poll(signals).toContain("SIGKILL");
  await expect.poll(() => release).toHaveBeenCalledOnce();
});
