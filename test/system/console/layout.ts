/** Checks the layout of the console's pages. `SCREENSHOTS` names a folder for images of both themes and a phone. */
import { join } from "node:path";
import type { Page } from "playwright-core";
import { expect } from "vitest";
import { accessibilityViolations } from "./browser.ts";

/** Checks a page's accessibility and its width on a phone. */
export async function checkLayout(page: Page, name: string): Promise<void> {
  await page.setViewportSize({ width: 1280, height: 900 });
  await save(page, `${name}-dark`, "dark");
  await save(page, name, "light");
  expect(await accessibilityViolations(page)).toEqual([]);
  await expectToFitPhone(page);
  await save(page, `${name}-phone`, "light");
  await page.setViewportSize({ width: 1280, height: 900 });
}

/** Narrows the page to a phone, on which it must not scroll sideways. */
export async function expectToFitPhone(page: Page): Promise<void> {
  await page.setViewportSize({ width: 390, height: 780 });
  await expect
    .poll(() => page.evaluate("document.documentElement.scrollWidth"))
    .toBeLessThanOrEqual(390);
}

async function save(page: Page, name: string, colorScheme: "light" | "dark"): Promise<void> {
  const folder = process.env["SCREENSHOTS"];
  if (folder === undefined) return;
  await page.emulateMedia({ colorScheme });
  await page.screenshot({ path: join(folder, `${name}.png`), fullPage: true });
}
