/** Drives the system's Chromium for the console's browser tests. */
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import type { AxeResults } from "axe-core";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { ignoreMachineSpeed } from "./machine-speed.ts";

const PATHS = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"];

/** Like the timeout of `until`, this one catches hangs and must hold on a busy machine. */
const TIMEOUT_MS = 120_000;

/** The path of Chromium, or undefined if it is not installed. The tests are then skipped with a reason. */
export const browserPath: string | undefined =
  process.env["CHROMIUM"] ?? PATHS.find((path) => existsSync(path));

/** The reason reported for skipped browser tests. */
export const NO_BROWSER = "Chromium is not installed: run apt-get install chromium";

/** Launches headless Chromium. Playwright cannot follow a page that `hasBackForwardCache` lets the browser restore. */
export async function openBrowser({ hasBackForwardCache = false } = {}): Promise<Browser> {
  if (browserPath === undefined) throw new Error(NO_BROWSER);
  return await chromium.launch({
    executablePath: browserPath,
    ignoreDefaultArgs: hasBackForwardCache ? ["--disable-back-forward-cache"] : [],
    // Chromium's sandbox needs user namespaces, which root in a container does not have.
    // Without a GPU, Chromium would emulate one, which takes more CPU time than drawing in software.
    args: [
      "--no-sandbox",
      "--disable-dev-shm-usage",
      "--disable-gpu",
      "--disable-software-rasterizer",
    ],
  });
}

/** An open page and the errors that it has caused. */
export interface Visit {
  readonly page: Page;
  /** Page errors and requests to other hosts. Tests expect this list to stay empty. */
  readonly errors: string[];
}

/** The options of the browser context, and one of `visit` itself. */
export interface VisitOptions extends BrowserContextOptions {
  /** True if the page also shows the findings that a slow machine causes. Only a test that injects them needs this. */
  readonly showsMachineSpeed?: boolean;
}

/** Opens `url` in a new browser context and starts collecting the page's errors. */
export async function visit(
  browser: Browser,
  url: string,
  { showsMachineSpeed = false, ...options }: VisitOptions = {},
): Promise<Visit> {
  const context = await browser.newContext({ viewport: { width: 1280, height: 900 }, ...options });
  context.setDefaultTimeout(TIMEOUT_MS);
  if (!showsMachineSpeed) await ignoreMachineSpeed(context);
  const page = await context.newPage();
  const errors: string[] = [];
  const { host } = new URL(url);
  page.on("pageerror", (error) => errors.push(error.message));
  page.on("console", (message) => {
    // A failed request to a stopped or rejecting node is not an error in the page.
    const isNetwork = message.text().startsWith("Failed to load resource");
    if (message.type() === "error" && !isNetwork) errors.push(message.text());
  });
  page.on("request", (request) => {
    const target = new URL(request.url());
    if (target.protocol !== "data:" && target.host !== host)
      errors.push(`request to another host: ${target.host}`);
  });
  await page.goto(url);
  return { page, errors };
}

const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** Returns the serious accessibility violations that axe finds in the light and dark themes, with their elements. */
export async function accessibilityViolations(page: Page): Promise<readonly string[]> {
  await page.evaluate(AXE);
  const light = await page.evaluate<AxeResults>("axe.run()");
  // The dark theme differs only in its colours, so only contrast is checked again.
  await page.emulateMedia({ colorScheme: "dark" });
  const contrast = '{ runOnly: { type: "rule", values: ["color-contrast"] } }';
  const dark = await page.evaluate<AxeResults>(`axe.run(${contrast})`);
  await page.emulateMedia({ colorScheme: "light" });
  return [...light.violations, ...dark.violations]
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html).join(" | ")}`);
}

/** Runs in the page and converts the image at `source` to WebP. */
const TO_WEBP = `async (source) => {
  const image = new Image();
  image.src = source;
  await image.decode();
  const canvas = document.createElement("canvas");
  canvas.width = image.width;
  canvas.height = image.height;
  canvas.getContext("2d").drawImage(image, 0, 0);
  return canvas.toDataURL("image/webp", 0.86);
}`;

/** Takes a screenshot and has the browser convert it to WebP. */
export async function takeScreenshot(page: Page): Promise<Buffer> {
  const png = await page.screenshot({ animations: "disabled" });
  const source = JSON.stringify(`data:image/png;base64,${png.toString("base64")}`);
  const dataUrl = await page.evaluate<string>(`(${TO_WEBP})(${source})`);
  return Buffer.from(dataUrl.slice(dataUrl.indexOf(",") + 1), "base64");
}
