/** Asks a node of `kqueuey dev` whether it is ready. */
import { get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { errorMessage, isRecord } from "@kqueuey/contract";

const TIMEOUT_MS = 2_000;

/**
 * Returns why the node fails `/readyz`, or undefined if it passes. It avoids `fetch`, whose start-up would take a
 * noticeable share of the CPU time from the starting nodes.
 */
export async function unreadyReasonOf(clientUrl: string): Promise<string | undefined> {
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const signal = AbortSignal.timeout(TIMEOUT_MS);
      get(`${clientUrl}/readyz`, { signal }, resolve).on("error", reject);
    });
    const content = await text(response);
    if (response.statusCode === 200) return undefined;
    const body: unknown = JSON.parse(content);
    return isRecord(body) && typeof body["reason"] === "string" ? body["reason"] : content;
  } catch (error) {
    return errorMessage(error);
  }
}
