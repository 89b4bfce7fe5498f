/** The system's own Chromium, as a visitor of the console. */
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import type { AxeResults } from "axe-core";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";

const PATHS = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"];

/** Undefined where there is none: tests are then left out by name. */
export const browserPath: string | undefined =
  process.env["CHROMIUM"] ?? PATHS.find((path) => existsSync(path));

export const NO_BROWSER = "no Chromium on this machine: apt-get install chromium";

export async function openBrowser(): Promise<Browser> {
  if (browserPath === undefined) throw new Error(NO_BROWSER);
  return await chromium.launch({
    executablePath: browserPath,
    // In a container root has no user namespaces to build its sandbox of.
    args: ["--no-sandbox", "--disable-dev-shm-usage"],
  });
}

export interface Visit {
  readonly page: Page;
  /** What the page should not have done: errors, and requests to other hosts. */
  readonly complaints: string[];
}

/** A new visitor. `expected` tells complaints that the test brings about itself. */
export async function visit(
  browser: Browser,
  url: string,
  options: BrowserContextOptions = {},
): Promise<Visit> {
  const context = await browser.newContext({ viewport: { width: 1280, height: 900 }, ...options });
  const page = await context.newPage();
  const complaints: string[] = [];
  const { host } = new URL(url);
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("console", (message) => {
    // A node that is gone, or refuses, is not the page's fault.
    const isNetwork = message.text().startsWith("Failed to load resource");
    if (message.type() === "error" && !isNetwork) complaints.push(message.text());
  });
  page.on("request", (request) => {
    const asked = new URL(request.url());
    if (asked.protocol !== "data:" && asked.host !== host) complaints.push(`asked ${asked.host}`);
  });
  await page.goto(url);
  return { page, complaints };
}

const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** What axe finds that keeps people out, in the light and in the dark: each with the elements that it is about. */
export async function barriersOn(page: Page): Promise<readonly string[]> {
  await page.evaluate(AXE);
  const light = await page.evaluate<AxeResults>("axe.run()");
  // Nothing but the colours is different then.
  await page.emulateMedia({ colorScheme: "dark" });
  const contrast = '{ runOnly: { type: "rule", values: ["color-contrast"] } }';
  const dark = await page.evaluate<AxeResults>(`axe.run(${contrast})`);
  await page.emulateMedia({ colorScheme: "light" });
  return [...light.violations, ...dark.violations]
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html).join(" | ")}`);
}

/** Run by the page: turns the picture at `source` into WebP. */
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

/** What is on the screen as WebP, which the browser itself makes of its PNG. */
export async function pictureOf(page: Page): Promise<Buffer> {
  const png = await page.screenshot({ animations: "disabled" });
  const source = JSON.stringify(`data:image/png;base64,${png.toString("base64")}`);
  const made = await page.evaluate<string>(`(${TO_WEBP})(${source})`);
  return Buffer.from(made.slice(made.indexOf(",") + 1), "base64");
}
