/**
 * The commands that a leader has sent to one follower ahead of their log entries (see routing/command-stager.ts). When
 * an append contains such a command, a reference replaces its bytes. The bytes are compared first, so the follower
 * restores exactly the frame that Raft sent. Each command is referred to once, so a repeated append is complete.
 */
import type { GroupId } from "@kqueuey/base";
import type { AppendRange } from "../wire/frame-traffic.ts";
import { encodeLinkFrame, PAYLOAD_FOLLOWS, type Splice } from "../wire/link-message.ts";
import { type Chunks, findInChunks, sliceChunks } from "./chunks.ts";
import { UNUSED_MS_MAX } from "./link-receiver.ts";
import type { LinkSender, Transmission } from "./link-sender.ts";

/** The limit on the commands that are staged at one follower. It gets further commands in their appends. */
export const STAGED_BYTES_MAX: number = 32 * 1_048_576;
/** A command that is in none of this many entries after its submission has been refused. */
const SEARCHED_ENTRIES = 16;

/** A command that is staged at one follower. */
export interface StagedCommand {
  readonly group: GroupId;
  readonly command: Uint8Array;
  readonly transmission: Transmission;
}

/** The first log entry that may contain a command, and when the leader submitted the command. */
interface Submission {
  readonly indexMin: number;
  readonly atMs: number;
}

/** Stages commands on one connection, and removes them from the appends that follow. */
export class StagedCommands {
  readonly #sender: LinkSender;
  /** The commands that await their appends, in log order. */
  readonly #submitted = new Map<StagedCommand, Submission>();
  #bytes = 0;

  constructor(sender: LinkSender) {
    this.#sender = sender;
  }

  /** Starts to send a command, which must not be modified afterwards. Returns undefined if too much is staged. */
  add(group: GroupId, command: Uint8Array): StagedCommand | undefined {
    if (this.#bytes + command.length > STAGED_BYTES_MAX) return undefined;
    this.#bytes += command.length;
    const transmission = this.#sender.enqueue(`staged ${sizeClassOf(command.length)}`, "staged", [
      command,
    ]);
    return { group, command, transmission };
  }

  /** Records that the leader has submitted a command. The caller must report either this or `discard`. */
  submitted(staged: StagedCommand, submission: Submission): void {
    this.#submitted.set(staged, submission);
  }

  /** Tells the follower that no append will refer to a command. */
  discard(staged: StagedCommand): void {
    const { transmission } = staged;
    this.#remove(staged);
    const frame = encodeLinkFrame({ kind: "discard", id: transmission.id });
    this.#sender.enqueue("discard", "main", [frame], [transmission]);
  }

  /** True if any command awaits its append. */
  get awaitsAppend(): boolean {
    return this.#submitted.size > 0;
  }

  /** Queues an append behind the earlier ones of its group, without the commands that are staged. */
  sendAppend(frame: Chunks, { group, lastIndex }: AppendRange): void {
    const splices: Splice[] = [];
    const after: Transmission[] = [];
    const rest: Uint8Array[] = [];
    let from = 0;
    let offset = 0;
    for (const [staged, { indexMin }] of this.#submitted) {
      if (staged.group !== group || indexMin > lastIndex) continue;
      const at = findInChunks(frame, staged.command, from);
      if (at === undefined) {
        if (lastIndex >= indexMin + SEARCHED_ENTRIES) this.discard(staged);
        continue;
      }
      rest.push(...sliceChunks(frame, from, at));
      offset += at - from;
      from = at + staged.command.length;
      splices.push({ offset, id: staged.transmission.id });
      after.push(staged.transmission);
      this.#remove(staged);
    }
    if (splices.length > 0)
      rest.unshift(encodeLinkFrame({ kind: "spliced", splices, bytes: PAYLOAD_FOLLOWS }));
    rest.push(...sliceChunks(frame, from, Number.POSITIVE_INFINITY));
    this.#sender.enqueue(`append ${group}`, "main", rest, after);
  }

  /** Discards the commands whose appends have not come, well before the follower drops them. */
  expire(nowMs: number): void {
    for (const [staged, { atMs }] of this.#submitted) {
      if (nowMs - atMs <= UNUSED_MS_MAX / 2) return;
      this.discard(staged);
    }
  }

  #remove(staged: StagedCommand): void {
    this.#submitted.delete(staged);
    this.#bytes -= staged.command.length;
  }
}

/** Frames of very different sizes use different flows, so that a message of 10 kB does not wait for one of 1 MB. */
export function sizeClassOf(bytes: number): "medium" | "large" {
  return bytes <= 64 * 1_024 ? "medium" : "large";
}
