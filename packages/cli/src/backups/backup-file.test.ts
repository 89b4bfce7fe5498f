/** Tests writing single-file backups with partial writes and concurrent writers. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { cliContext } from "../testing/command-line.ts";
import {
  openBackupFile,
  resolveBackupFile,
  saveBackupFile,
  teeTo,
  verifyBackupStream,
} from "./backup-file.ts";
import { TransferProgress } from "./transfer-progress.ts";

const BACKUP = fs.readFileSync(
  new URL("../../../server/testdata/backup-version-1.kq", import.meta.url),
);
const progress = new TransferProgress(cliContext(), "copied", true);

test("every byte of a backup is written when the disk accepts only partial writes", async () => {
  const written: number[] = [];
  const target = {
    async write(bytes: Uint8Array, from: number) {
      const taken = bytes.subarray(from, from + 3);
      written.push(...taken);
      return { bytesWritten: taken.length };
    },
  };
  async function* source(): AsyncGenerator<Uint8Array> {
    yield Uint8Array.of(1, 2, 3, 4, 5);
    yield Uint8Array.of(6, 7);
  }
  const passed: number[] = [];
  for await (const chunk of teeTo(source(), target)) passed.push(...chunk);
  expect([passed, written]).toEqual([
    [1, 2, 3, 4, 5, 6, 7],
    [1, 2, 3, 4, 5, 6, 7],
  ]);
});

test("a backup stays intact when an earlier backup to the same file is still being written", async () => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-file-"));
  onTestFinished(() => fs.rmSync(folder, { recursive: true, force: true }));
  const file = path.join(folder, "orders.kq");
  async function* all(): AsyncGenerator<Uint8Array> {
    yield BACKUP;
  }
  async function* slow(): AsyncGenerator<Uint8Array> {
    yield BACKUP.subarray(0, 5_000);
    await saveBackupFile(all(), file, progress);
    // Bytes of a different backup.
    yield Buffer.alloc(BACKUP.length, 1);
  }
  await expect(saveBackupFile(slow(), file, progress)).rejects.toThrow();
  expect(fs.readdirSync(folder)).toEqual(["orders.kq"]);
  await expect(verifyBackupStream(openBackupFile(file), progress)).resolves.toMatchObject({
    bytes: expect.any(Number),
  });
});

test("a backup follows a symbolic link, and rejects a broken link and a device", () => {
  const folder = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-file-")));
  onTestFinished(() => fs.rmSync(folder, { recursive: true, force: true }));
  const [link, file] = [path.join(folder, "latest.kq"), path.join(folder, "orders.kq")];
  fs.symlinkSync(file, link);
  expect(resolveBackupFile(file)).toBe(file);
  expect(() => resolveBackupFile(link)).toThrow("not a regular file");
  fs.writeFileSync(file, "");
  expect(resolveBackupFile(link)).toBe(file);
  expect(() => resolveBackupFile(os.devNull)).toThrow("not a regular file");
});
