/** Polls the findings in which the reachable nodes judge their own health. */
import {
  authorizationOf,
  errorMessage,
  FINDINGS_PATH,
  type Finding,
  parseNodeFindings,
  type StatusResponse,
  unknownHealth,
} from "@kqueuey/contract";
import { useCallback } from "react";
import { accessKey } from "./clients.ts";
import { usePolling } from "./live.ts";

const FINDINGS_EVERY_MS = 5_000;
const TIMEOUT_MS = 4_000;

/** The findings by node id. A node has no entry until a current response, or the failure to get one, is known. */
export type FindingsByNode = ReadonlyMap<number, readonly Finding[]>;

/** Returns the findings of the nodes that the status reports as reachable. */
export function useNodeFindings(status: StatusResponse | undefined): FindingsByNode {
  const ids = (status?.nodes ?? []).filter(({ healthy }) => healthy).map(({ id }) => id);
  const key = ids.join();
  const load = useCallback(
    async (signal: AbortSignal) => {
      const nodes = key === "" ? [] : key.split(",").map(Number);
      return Promise.all(nodes.map(async (id) => [id, await loadFindings(id, signal)] as const));
    },
    [key],
  );
  const { value = [], isStale } = usePolling(load, FINDINGS_EVERY_MS, { hasFigures: false });
  return new Map(isStale ? [] : value.filter(([id]) => ids.includes(id)));
}

async function loadFindings(id: number, signal: AbortSignal): Promise<readonly Finding[]> {
  const key = accessKey.get();
  try {
    const response = await fetch(`${FINDINGS_PATH}?node=${id}`, {
      headers: key === undefined ? {} : { authorization: authorizationOf(key) },
      signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]),
      // Omitting credentials stops the browser from showing its own password dialog on a 401.
      credentials: "omit",
      cache: "no-store",
      redirect: "error",
    });
    const findings = parseNodeFindings(await response.text())?.findings;
    return findings ?? [unknownHealth(id, `HTTP ${response.status}`)];
  } catch (error) {
    signal.throwIfAborted();
    return [unknownHealth(id, errorMessage(error))];
  }
}
