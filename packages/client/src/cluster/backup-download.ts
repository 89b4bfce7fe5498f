/**
 * Opens the stream of `GET /backup`. The bytes come straight from a node, because relaying them between nodes would
 * delay Raft messages. The endpoints serve the backup if no advertised address can be used from this machine.
 */
import {
  errorFromText,
  httpError,
  KQueueyError,
  NODE_HEADER,
  type NodeStatus,
  type StatusResponse,
} from "@kqueuey/contract";
import type { BackupStream } from "../api/admin-types.ts";
import type { ClusterHttp } from "./cluster-http.ts";

/** The HTTP status of a node that is already serving a backup. */
const BUSY_STATUS = 429;

/** Tries one node after another, best first. See `ClusterAdmin.openBackup`. */
export async function downloadBackup(
  http: ClusterHttp,
  status: StatusResponse,
  { signal, rank }: { readonly signal: AbortSignal; readonly rank: (node: number) => number },
): Promise<BackupStream> {
  const from = Math.max(...status.nodes.map(({ appliedIndex }) => Number(appliedIndex)));
  const request = { method: "GET", path: `/backup?from=${from}&keys=1`, signal };
  const reasons: string[] = [];
  const open = async (at: NodeStatus | string): Promise<Response | undefined> => {
    try {
      const address = typeof at === "string" ? at : await http.verifiedAddress(at, signal);
      return await http.open(address, request);
    } catch (error) {
      if (signal.aborted) throw new KQueueyError("CANCELLED", "the backup was cancelled");
      reasons.push(KQueueyError.from(error).message);
      return undefined;
    }
  };
  for (const group of [candidates(status, rank), http.endpoints]) {
    let isBusy = false;
    for (const at of group) {
      const response = await open(at);
      if (response === undefined) continue;
      const node = typeof at === "string" ? Number(response.headers.get(NODE_HEADER)) : at.id;
      if (response.ok && response.body !== null) return { node, source: response.body };
      const text = await response.text().catch(() => "");
      if (response.status !== BUSY_STATUS) throw rejection(node, response.status, text);
      isBusy = true;
    }
    if (isBusy) throw new KQueueyError("THROTTLED", "another backup is in progress");
  }
  throw new KQueueyError("UNAVAILABLE", reasons.join("; "));
}

/** Returns the healthy followers, or all healthy nodes if no follower has a finite rank. */
function candidates(
  { nodes, leader }: StatusResponse,
  rank: (node: number) => number,
): readonly NodeStatus[] {
  const healthy = nodes.filter((node) => node.healthy);
  const followers = healthy.filter(({ id }) => id !== leader);
  return (followers.some(({ id }) => rank(id) < Infinity) ? followers : healthy).sort(
    (a, b) => rank(a.id) - rank(b.id),
  );
}

function rejection(node: number, status: number, text: string): KQueueyError {
  const { code, message } = httpError(status, text);
  const isDenied = code === "UNAUTHENTICATED" || code === "ACCESS_DENIED";
  const why = `node ${node} did not serve the backup: ${message}`;
  const details = { ...errorFromText(code, message).details, node };
  return new KQueueyError(isDenied ? code : "UNAVAILABLE", why, { details });
}
