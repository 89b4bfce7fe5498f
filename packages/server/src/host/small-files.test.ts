/** Tests that small files are written and removed durably. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { removeSmallFile, writeSmallFile } from "./small-files.ts";

test.runIf(process.platform === "linux")(
  "writing and removing a small file both fsync its directory",
  () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-small-"));
    const { fsyncSync } = fs;
    /** The directory's entries at each fsync of the directory. */
    const synced: (readonly string[])[] = [];
    vi.spyOn(fs, "fsyncSync").mockImplementation((file) => {
      if (fs.readlinkSync(`/proc/self/fd/${file}`) === folder) synced.push(fs.readdirSync(folder));
      fsyncSync(file);
    });
    onTestFinished(() => {
      vi.restoreAllMocks();
      fs.rmSync(folder, { recursive: true, force: true });
    });
    const file = path.join(folder, "joined.json");
    writeSmallFile(file, "{}");
    expect(synced.at(-1)).toEqual(["joined.json"]);
    removeSmallFile(file);
    expect(synced.at(-1)).toEqual([]);
  },
);
