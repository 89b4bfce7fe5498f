/** Regenerates the screenshots of docs/operate/console.md. */
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { takeScreenshot, visit } from "./browser.ts";

const FOLDER = fileURLToPath(new URL("../../../docs/operate/console/", import.meta.url));

const SCREENSHOTS: readonly (readonly [string, string, BrowserContextOptions])[] = [
  ["overview", "", { viewport: { width: 1280, height: 1100 } }],
  ["queue-dark", "/queues/orders", { colorScheme: "dark", viewport: { width: 1280, height: 532 } }],
];

/** How long the pages stay open first, so that their charts have data to show. */
const CHART_FILL_MS = 75_000;

/** Opens the documented pages and saves a screenshot of each. `at` maps a console path to its URL. */
export async function saveScreenshots(
  browser: Browser,
  at: (path: string) => string,
): Promise<void> {
  const visits = await Promise.all(
    SCREENSHOTS.map(async ([name, path, options]) => {
      const { page } = await visit(browser, at(path), options);
      return { name, page };
    }),
  );
  await visits[0]?.page.waitForTimeout(CHART_FILL_MS);
  for (const { name, page } of visits) {
    await saveScreenshot(page, name);
    await page.context().close();
  }
}

/** Saves a screenshot of `page` in the documentation folder. */
export async function saveScreenshot(page: Page, name: string): Promise<void> {
  // On a busy machine, a leader sometimes responds too late for one health check.
  const unknown = page.getByText(/The health of .* is unknown/).first();
  await unknown.waitFor({ state: "detached" });
  writeFileSync(`${FOLDER}${name}.webp`, await takeScreenshot(page));
}
