/** Classifies frames, so that the network can cut the traffic of one group alone, and notice when it loses a call. */
import { ByteReader } from "@kqueuey/base";

/** The kinds of frame that start with their group: Raft messages, snapshots, state hashes, repairs and request ids. */
const GROUP_FIRST: ReadonlySet<number> = new Set([1, 6, 7, 11, 12]);
const REQUEST = 2;
const REPLY = 3;

/** Returns the end of the link whose call the frame belongs to, or undefined if it is neither a request nor a reply. */
export function callerOfFrame(bytes: Uint8Array | undefined): "from" | "to" | undefined {
  if (bytes?.[0] === REQUEST) return "from";
  return bytes?.[0] === REPLY ? "to" : undefined;
}

/** Returns undefined for a frame that concerns the whole node, and for a reply, which does not name its group. */
export function groupOfFrame(bytes: Uint8Array): number | undefined {
  const reader = new ByteReader(bytes);
  const kind = reader.u8();
  if (kind === REQUEST) reader.u53();
  else if (!GROUP_FIRST.has(kind)) return undefined;
  return reader.u16();
}
