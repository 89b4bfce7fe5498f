/** Tests which folders the compile cache accepts, and the limit of its size. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { CACHE_FILES_MAX, CACHE_FREE_BYTES_MIN, prepareCacheFolder } from "./compile-cache.ts";

const uid = process.geteuid?.() ?? 0;

describe("the folder of the compile cache", () => {
  let home = "";
  let base = "";
  let folder = "";
  beforeEach(({ skip }) => {
    if (process.geteuid === undefined) skip("Windows has no user ids");
    home = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "kqueuey-cache-")));
    base = join(home, "cache");
    folder = join(base, "kqueuey", "compiled");
  });
  afterEach(() => fs.rmSync(home, { recursive: true, force: true }));

  test("a missing folder is created so that only its owner can enter it", () => {
    expect(prepareCacheFolder(base, uid)).toBe(folder);
    expect(fs.statSync(folder).mode & 0o777).toBe(0o700);
  });

  test("nothing is created or used in the home of another user", () => {
    expect(prepareCacheFolder(base, uid + 1)).toBeUndefined();
    expect(fs.readdirSync(home)).toEqual([]);
    prepareCacheFolder(base, uid);
    expect(prepareCacheFolder(base, uid + 1)).toBeUndefined();
  });

  test.each([
    ["cache/kqueuey/compiled", 0o710],
    ["cache/kqueuey/compiled", 0o1777],
    ["cache/kqueuey", 0o770],
    ["", 0o707],
  ])("the cache is not used if others have access to '%s' (mode %i)", (path, mode) => {
    prepareCacheFolder(base, uid);
    fs.chmodSync(join(home, path), mode);
    expect(prepareCacheFolder(base, uid)).toBeUndefined();
  });

  test("a link is resolved, and its target is checked", () => {
    const target = join(home, "shared", "target");
    fs.mkdirSync(target, { recursive: true, mode: 0o700 });
    fs.symlinkSync(target, base);
    expect(prepareCacheFolder(base, uid)).toBe(join(target, "kqueuey", "compiled"));
    fs.chmodSync(join(home, "shared"), 0o777);
    expect(prepareCacheFolder(base, uid)).toBeUndefined();
  });

  test("a relative path, or a folder that cannot be created, disables the cache", () => {
    expect(prepareCacheFolder("cache", uid)).toBeUndefined();
    fs.writeFileSync(base, "");
    expect(prepareCacheFolder(base, uid)).toBeUndefined();
  });

  test("on a nearly full disk, the cache is not used and no folder is created", () => {
    const space = { ...fs.statfsSync(home), bsize: 1, bavail: CACHE_FREE_BYTES_MIN - 1 };
    const statfs = vi.spyOn(fs, "statfsSync").mockReturnValue(space);
    syncBuiltinESMExports();
    onTestFinished(() => {
      statfs.mockRestore();
      syncBuiltinESMExports();
    });
    expect(prepareCacheFolder(base, uid)).toBeUndefined();
    expect(fs.readdirSync(home)).toEqual([]);
    space.bavail += 1;
    expect(prepareCacheFolder(base, uid)).toBe(folder);
  });

  test("a cache is kept up to its limit, and emptied beyond it", () => {
    const version = join(folder, "version");
    prepareCacheFolder(base, uid);
    fs.mkdirSync(version);
    for (let n = 1; n < CACHE_FILES_MAX; n++) fs.writeFileSync(join(version, `${n}`), "");
    prepareCacheFolder(base, uid);
    expect(fs.readdirSync(version)).toHaveLength(CACHE_FILES_MAX - 1);
    fs.writeFileSync(join(version, "last"), "");
    expect(prepareCacheFolder(base, uid)).toBe(folder);
    expect(fs.readdirSync(folder)).toEqual([]);
  });
});
