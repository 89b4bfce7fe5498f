/** Opens the documentation site, as `npm run site` built it, in a real browser. */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { browserPath, NO_BROWSER, openBrowser, visit } from "../console/browser.ts";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";

const DOCS = fileURLToPath(new URL("../../../docs", import.meta.url));

test("search finds a guide and the API reference, and no other host is contacted", async ({
  skip,
}) => {
  skip(browserPath === undefined, NO_BROWSER);
  skip(!existsSync(join(DOCS, "../site/index.html")), "the site is not built; run npm run site");
  const [port = 0] = await freePorts(1);
  const vitepress = join(DOCS, "node_modules/vitepress/bin/vitepress.js");
  const server = spawn(process.execPath, [vitepress, "preview", DOCS, "--port", String(port)], {
    stdio: "ignore",
  });
  onTestFinished(() => void server.kill());
  const url = `http://127.0.0.1:${port}/`;
  await until(async () => (await fetch(url)).ok, { what: "the preview server" });
  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const { page, errors } = await visit(browser, url);

  for (const [query, path] of [
    ["rolling upgrade", "/operate/upgrade.html"],
    ["startTestCluster", "/client-api/"],
  ] as const) {
    const input = page.locator("#localsearch-input");
    // The button works only once the page's script has loaded.
    await until(
      async () => {
        if (!(await input.isVisible()))
          await page.locator("#local-search button").click({ timeout: 1_000 });
        return input.isVisible();
      },
      { what: "the search box" },
    );
    await input.fill(query);
    await page.locator(`#localsearch-list a[href^="${path}"]`).first().click();
    await page.waitForURL((current) => current.pathname.startsWith(path));
  }
  expect(errors).toEqual([]);
});
