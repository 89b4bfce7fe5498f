/** Asks a node of `kqueuey dev` whether it is ready. */
import { get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { isRecord } from "@kqueuey/contract";

const TIMEOUT_MS = 2_000;

/** The response of a node to `/readyz`. */
export interface Readiness {
  readonly isReady: boolean;
  readonly conditions: readonly unknown[];
}

/** Asks `/readyz`. It avoids `fetch`, whose start-up would take a noticeable share of the CPU from starting nodes. */
export async function readinessOf(clientUrl: string): Promise<Readiness> {
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const signal = AbortSignal.timeout(TIMEOUT_MS);
      get(`${clientUrl}/readyz`, { signal }, resolve).on("error", reject);
    });
    const body: unknown = JSON.parse(await text(response));
    const conditions =
      isRecord(body) && Array.isArray(body["conditions"]) ? body["conditions"] : [];
    return { isReady: response.statusCode === 200, conditions };
  } catch {
    return { isReady: false, conditions: [] };
  }
}
