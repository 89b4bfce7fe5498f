/** Tests the notifications to systemd, with a script in place of `systemd-notify` that records its arguments. */
import { ChildProcess } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { SystemdNotifier } from "./systemd-notifier.ts";

const RECORD = 'echo "$*" >> "$NOTIFY_SOCKET"';

function setUp(script: string, hasStarted: () => boolean = () => true) {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-notify-"));
  const record = join(folder, "record");
  writeFileSync(record, "");
  writeFileSync(join(folder, "systemd-notify"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const env = { PATH: folder, NOTIFY_SOCKET: record, WATCHDOG_USEC: "120000" };
  const onFailure = vi.fn();
  const closed: Promise<unknown>[] = [];
  const onSpawn = (event: unknown): void => {
    const shell: unknown = Object(event).process;
    if (shell instanceof ChildProcess) closed.push(once(shell, "close"));
  };
  subscribe("child_process", onSpawn);
  const notifier = new SystemdNotifier({ env, hasStarted, onFailure });
  onTestFinished(async () => {
    notifier.close();
    unsubscribe("child_process", onSpawn);
    // A shell still runs the script for the notifications in its pipe, and the script writes to the folder.
    expect(await Promise.all(closed)).not.toEqual([]);
    rmSync(folder, { recursive: true });
  });
  return { onFailure, sent: () => readFileSync(record, "utf8").split("\n").slice(0, -1) };
}

test("a node sends nothing during its recovery, and then reports its start and keeps the watchdog alive", async () => {
  const hasStarted = vi.fn(() => false);
  const { sent } = setUp(RECORD, hasStarted);
  await expect.poll(() => hasStarted.mock.calls.length).toBeGreaterThan(3);
  expect(sent()).toEqual([]);
  hasStarted.mockReturnValue(true);
  await expect
    .poll(() => sent().slice(0, 3))
    .toEqual(["READY=1", "READY=1 WATCHDOG=1", "READY=1 WATCHDOG=1"]);
});

test("notifications continue after the shell that relays them is killed", async () => {
  const { sent } = setUp(`${RECORD}; kill -KILL $PPID`);
  await expect.poll(() => sent().length).toBeGreaterThan(2);
});

test("a failing systemd-notify is reported once and is tried again", async () => {
  const { sent, onFailure } = setUp(`echo refused >&2; ${RECORD}; exit 1`);
  await expect.poll(() => sent().length).toBeGreaterThan(2);
  await expect.poll(() => onFailure.mock.calls).toEqual([[expect.stringContaining("refused")]]);
});
