/** Makes the console's verdict on a cluster independent of the speed of the machine that runs the test. */
import { FINDINGS_PATH } from "@kqueuey/contract";
import type { BrowserContext, Page } from "playwright-core";
import { until } from "../harness/until.ts";

/** The checks that measure time. A busy test machine really fails them, and a node reports that for minutes. */
const SPEED_CHECKS = ["disk.slow", "disk.unresponsive", "loop.stalled", "peer.distant"];

/** Runs in the page, and marks those checks as passed in each response of a node. Everything else is unchanged. */
const PASS_SPEED_CHECKS = `{
  const original = fetch;
  globalThis.fetch = async (url, init) => {
    const response = await original(url, init);
    if (!response.ok || !String(url).startsWith("${FINDINGS_PATH}?")) return response;
    const body = await response.json();
    for (const finding of body.findings) {
      if (${JSON.stringify(SPEED_CHECKS)}.includes(finding.kind))
        Object.assign(finding, { severity: "ok", next: "" });
    }
    return Response.json(body);
  };
}`;

/** Keeps the findings about the machine's speed from the pages that `context` opens afterwards. */
export async function ignoreMachineSpeed(context: BrowserContext): Promise<void> {
  await context.addInitScript(PASS_SPEED_CHECKS);
}

/** Waits until the overview calls the cluster healthy. A failure has the problems that the page shows instead. */
export async function waitUntilHealthy(page: Page): Promise<void> {
  let shown = "";
  const isHealthy = async (): Promise<boolean> => {
    shown = (await page.getByRole("main").textContent()) ?? "";
    return shown.includes("The cluster is healthy.");
  };
  await until(isHealthy, { what: () => `a healthy cluster in: ${shown}` });
}
