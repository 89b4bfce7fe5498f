/** Classifies frames, so that the network can cut the traffic of one group alone, and notice when it loses a call. */
import { ByteReader } from "@kqueuey/base";

/** The kinds of frame that start with their group: snapshots, state hashes, repairs and request ids. */
const GROUP_FIRST: ReadonlySet<number> = new Set([6, 7, 11, 12]);
const RAFT = 1;
/** The bytes between the group and the length of a Raft packet: its flags and its cluster time. */
const PACKET_TIME_BYTES = 7;
const REQUEST = 2;
const REPLY = 3;
const LINK = 66;

/** Returns true for a request or a reply, and for a fragment, probe or echo, whose loss may lose or delay a call. */
export function mayBelongToCall(bytes: Uint8Array | undefined): boolean {
  const kind = bytes?.[0];
  return kind === REQUEST || kind === REPLY || kind === LINK;
}

/** Removes the traffic of `groups` from a frame, and returns the chunks that remain. */
export function withoutGroups(bytes: Uint8Array, groups: readonly number[]): Uint8Array[] {
  if (bytes[0] !== RAFT) return groups.includes(groupOfFrame(bytes) ?? -1) ? [] : [bytes];
  const packets: Uint8Array[] = [];
  const reader = new ByteReader(bytes, 1);
  while (reader.ok && reader.remaining > 0) {
    const start = reader.position;
    const group = reader.u16();
    reader.raw(PACKET_TIME_BYTES);
    reader.raw(reader.u32());
    if (!groups.includes(group)) packets.push(bytes.subarray(start, reader.position));
  }
  return packets.length === 0 ? [] : [bytes.subarray(0, 1), ...packets];
}

/** Returns undefined for a frame that concerns the whole node, and for a reply, which does not name its group. */
function groupOfFrame(bytes: Uint8Array): number | undefined {
  const reader = new ByteReader(bytes);
  const kind = reader.u8();
  if (kind === REQUEST) reader.u53();
  else if (!GROUP_FIRST.has(kind)) return undefined;
  return reader.u16();
}
