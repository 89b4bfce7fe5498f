/**
 * Runs one automatic backup in a child process, which checks the data and writes it to the repository. The node pipes
 * the backup stream to the child's standard input, so the child needs no access key. Only the child accesses the
 * repository, so a mount that hangs cannot block the node's disk threads.
 */
import { spawn } from "node:child_process";
import type { Writable } from "node:stream";
import type { RetentionRule } from "../../config/backup-syntax.ts";
import { nodeClock } from "../../host/clock.ts";
import { DownloadPacer } from "../download-pacer.ts";
import type { LiveBackup } from "../live-backup.ts";
import type { BackupSummary } from "../repository-format.ts";

/** The work of a child process. It is the only message that the node sends. */
export interface BackupJob {
  /** `take` stores a new backup. `find` only checks that the repository has the recorded backup, or a later one. */
  readonly task: "take" | "find";
  /** The time of the last backup that the cluster has recorded for this location. */
  readonly recordedAtMs: number | undefined;
  readonly location: string;
  readonly retain: RetentionRule;
  readonly clusterId: string;
  readonly identity: string | undefined;
  readonly nodeId: number;
  readonly storageDirectory: string;
}

/** A backup that was stored or found. */
export interface BackupOutcome {
  readonly summary: BackupSummary;
  /** Why the retention rule could not be applied afterwards. */
  readonly pruneError?: string;
}

/** A message from the child. It requests the stream once the repository works, because a snapshot pauses writes. */
export type BackupReport =
  | { readonly kind: "stream" }
  | { readonly kind: "progress"; readonly residentBytes: number }
  | { readonly kind: "stored"; readonly outcome: BackupOutcome }
  | { readonly kind: "failed"; readonly reason: string };

/** Dependencies of `runBackupProcess`. */
export interface BackupProcessDeps {
  /** The flags of Node, followed by the child's script. */
  readonly command: readonly string[];
  readonly signal: AbortSignal;
  /** Returns how much memory the child may use at present. */
  spareBytes(): number;
  openBackup(): Promise<LiveBackup>;
}

/** This exceeds the 15 minutes for which a backup may wait for the lock of a crashed prune. */
const STALL_MS_MAX = 20 * 60_000;
/** How long a child may take to release its lock and exit. */
const EXIT_MS_MAX = 2_000;
const MIB = 1_048_576;
const SPARE_BYTES_MIN = 128 * MIB;
const NO_MEMORY =
  "the node has too little free memory for a backup: add memory, or run kqueuey backup on another machine";

/** Resolves when the job is done. Rejects if the child fails, stalls or needs more than the spare memory. */
export async function runBackupProcess(
  job: BackupJob,
  deps: BackupProcessDeps,
): Promise<BackupOutcome> {
  if (deps.spareBytes() < SPARE_BYTES_MIN) throw new Error(NO_MEMORY);
  const child = spawn(process.execPath, deps.command, {
    stdio: ["pipe", "ignore", "inherit", "ipc"],
    windowsHide: true,
  });
  let fail: (reason: string) => void = () => undefined;
  const cancel = (): void => fail("the node is stopping");
  const stalled = `the backup process made no progress for ${STALL_MS_MAX / 60_000} minutes: check that ${job.location} responds`;
  const stall = setTimeout(() => fail(stalled), STALL_MS_MAX);
  deps.signal.addEventListener("abort", cancel);
  try {
    return await new Promise((resolve, reject) => {
      fail = (reason) => reject(new Error(reason));
      child.on("error", reject);
      child.once("close", (code, signal) =>
        fail(`the backup process ended with ${signal ?? `exit code ${code}`}`),
      );
      const { stdin } = child;
      // Without free file descriptors, Node creates no pipes and emits an error.
      if (!stdin) return;
      // The pipe breaks only if the child has ended, which is reported with a better reason.
      stdin.on("error", () => undefined);
      child.on("message", (report: BackupReport) => {
        stall.refresh();
        if (report.kind === "stream") writeStream(deps, stdin).catch(reject);
        else if (report.kind === "stored") resolve(report.outcome);
        else if (report.kind === "failed") fail(report.reason);
        else if (report.residentBytes > deps.spareBytes()) fail(NO_MEMORY);
      });
      child.send(job);
    });
  } finally {
    clearTimeout(stall);
    deps.signal.removeEventListener("abort", cancel);
    child.removeAllListeners("message");
    child.stdin?.destroy();
    if (child.connected) child.disconnect();
    child.unref();
    setTimeout(() => child.kill("SIGKILL"), EXIT_MS_MAX).unref();
  }
}

async function writeStream(deps: BackupProcessDeps, pipe: Writable): Promise<void> {
  const backup = await deps.openBackup();
  try {
    const pacer = new DownloadPacer(nodeClock);
    for await (const bytes of backup.stream()) {
      await new Promise((resolve) => pipe.write(bytes, resolve));
      if (pipe.destroyed) return;
      await pacer.after(bytes.length);
    }
    pipe.end();
  } finally {
    backup.release();
  }
}
