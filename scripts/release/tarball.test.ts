/** Tests that tarballs are reproducible, and that the system's tar can read them. */
import { execFileSync } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { writeTarball } from "./tarball.ts";

const FILES = Object.entries({
  empty: "",
  "one block": "x".repeat(512),
  "größe/partial": "x".repeat(513),
  [`${"d".repeat(151)}/${"f".repeat(100)}`]: "a long path",
});

function pack(files: typeof FILES, mode: number, modifiedSeconds = 1): string {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-tarball-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  for (const [name, text] of files) {
    const path = join(folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text, { mode });
    utimesSync(path, modifiedSeconds, modifiedSeconds);
  }
  const tarball = join(folder, "files.tgz");
  writeTarball(folder, tarball, { top: "top", folders: true });
  return tarball;
}

test("tar restores the names, contents and executable bits from a tarball", () => {
  const tarball = pack(FILES, 0o700);
  execFileSync("tar", ["-xpzf", tarball], { cwd: dirname(tarball) });
  for (const [name, text] of FILES) {
    const path = join(dirname(tarball), "top", name);
    expect(readFileSync(path, "utf8")).toBe(text);
    expect(statSync(path).mode & 0o777).toBe(0o755);
  }
});

test("a tarball does not depend on the files' location, order, times or permissions", () => {
  expect(readFileSync(pack(FILES.toReversed(), 0o600, 2))).toEqual(
    readFileSync(pack(FILES, 0o664)),
  );
});
