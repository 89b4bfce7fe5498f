/** Reads from the start of an outgoing frame what the link scheduler needs to know about it. */
import { ByteReader } from "@kqueuey/base";
import { isRaftFrame } from "./frame.ts";
import { lastIndexOfAppend } from "./raft-message.ts";

/** The group of an append, and the index at which it ends. */
export interface AppendRange {
  readonly group: number;
  readonly lastIndex: number;
}

/** Returns undefined unless the chunks from `raftFrame` hold an append. An append never shares its frame. */
export function appendRangeOf([head, message]: readonly Uint8Array[]): AppendRange | undefined {
  if (head === undefined || message === undefined || !isRaftFrame(head)) return undefined;
  const lastIndex = lastIndexOfAppend(message);
  return lastIndex === undefined ? undefined : { group: new ByteReader(head, 1).u16(), lastIndex };
}
