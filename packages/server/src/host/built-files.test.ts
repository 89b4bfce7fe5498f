/** Tests the cache of static build output. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { builtFiles } from "./built-files.ts";

test("a failed read is not cached, so the next request reads the file again", async () => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-built-"));
  onTestFinished(() => fs.rmSync(folder, { recursive: true, force: true }));
  const [page, moved] = [path.join(folder, "index.html"), path.join(folder, "moved")];
  fs.writeFileSync(page, "hello");
  fs.writeFileSync(path.join(folder, "style.css"), "");
  const files = builtFiles([`${pathToFileURL(folder)}/`]);
  await files.read("style.css", ["identity"]);
  fs.renameSync(page, moved);
  await expect(files.read("index.html", ["identity"])).rejects.toThrow("ENOENT");
  fs.renameSync(moved, page);
  const found = await files.read("index.html", ["identity"]);
  expect(Buffer.from(found?.bytes ?? []).toString()).toBe("hello");
});
