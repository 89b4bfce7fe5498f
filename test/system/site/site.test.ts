/** The documents as a site, in a real browser and from a folder, as `npm run site` makes it. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { barriersOn, browserPath, NO_BROWSER, openBrowser, visit } from "../console/browser.ts";

test("a reader searches, finds and reads, in the light and in the dark", async (context) => {
  context.skip(browserPath === undefined, NO_BROWSER);
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-site-"));
  const browser = await openBrowser();
  onTestFinished(async () => {
    await browser.close();
    rmSync(folder, { recursive: true, force: true });
  });
  const root = fileURLToPath(new URL("../../..", import.meta.url));
  execFileSync(process.execPath, ["--import", "tsx", "scripts/site.ts", folder], { cwd: root });
  const start = pathToFileURL(join(folder, "index.html")).href;
  const { page, complaints } = await visit(browser, start);

  await page.keyboard.press("/");
  await page.keyboard.type("replace dead node");
  const found = page.locator("#found a");
  await found.first().waitFor();
  expect(await found.first().textContent()).toMatch(/replace/i);
  const target = await found.first().getAttribute("href");
  await page.keyboard.press("Enter");
  await page.waitForURL((url) => target !== null && url.href.endsWith(target));
  await page.locator("h1").waitFor();
  const href = page.url();

  await page.getByRole("searchbox").fill("xyzzy");
  await page.getByText("Nothing has all these words.").waitFor();
  expect(complaints).toEqual([]);

  // Apart from the reader: axe asks for files that a page from a folder may not read.
  for (const url of [start, href]) {
    expect(await barriersOn((await visit(browser, url)).page)).toEqual([]);
  }
});
