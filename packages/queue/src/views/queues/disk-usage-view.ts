/**
 * The disk space that the messages of each queue take, and the queues to which a command would add. The leader uses
 * these sizes for admission control when the disks run low. A body that several messages share counts for each.
 */

import { ByteReader, encodeUtf8 } from "@kqueuey/base";
import { fieldsOffset } from "../../format/commands/command.ts";
import { readCompletion } from "../../format/commands/job-commands.ts";
import { partsOf } from "../../format/commands/keyed-batch.ts";
import {
  type FencingToken,
  fencingToken,
  type Sequence,
  sequence as toSequence,
} from "../../format/ids.ts";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import { MATCH_BYTES, readPublish, subscriptionAt } from "../../format/topics/publish-commands.ts";
import { CopyRow } from "../../format/transfers/copy-table.ts";
import { readDeliver } from "../../format/transfers/transfer-commands.ts";
import type { Core } from "../../state/core.ts";
import { locate } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";

/** What a `complete` would free and store. */
export interface CompletionSize {
  /** The size of the acknowledged message, or 0 if that is no longer known. */
  readonly freedBytes: number;
  readonly resultBytes: number;
  /** The bytes of the follow-up messages by target. */
  readonly targets: ReadonlyMap<number, number>;
  /** The number of messages that already wait in the queue's outbox for those targets. */
  readonly inTransit: number;
  /** The caller's lease, if it still holds one. It ends at a cluster time. */
  readonly lease:
    | { readonly sequence: Sequence; readonly token: FencingToken; readonly endsAtMs: number }
    | undefined;
}

/** The disk usage of the queues, topics and partitions of one Raft group. */
export class DiskUsageView {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Returns the bytes of the bodies that this group stores for a queue, a topic or a partition. */
  bytesOf(id: number): number {
    return this.#core.queues.get(id)?.bodyBytes ?? 0;
  }

  /** Visits everything that stores bodies, including deleted queues with messages in transit. */
  visit(each: (storedName: string, bytes: number) => void): void {
    for (const queues of [this.#core.queues, this.#core.remnants])
      for (const { name, bodyBytes } of queues.values()) if (bodyBytes > 0) each(name, bodyBytes);
  }

  /** Measures a validated `complete` for a queue or partition. */
  measureCompletion(id: number, command: Uint8Array): CompletionSize {
    const { sequence, token, result, omissionReason, messages } = readCompletion(fieldsOf(command));
    const queue = this.#core.queues.get(id);
    const found = queue && locate(queue, sequence);
    const targets = new Map<number, number>();
    for (const { target, length } of messages) add(targets, target, length);
    let inTransit = 0;
    for (const target of targets.keys()) inTransit += queue?.lanes?.get(target)?.length ?? 0;
    const isHeld =
      found?.page.state(found.position) === STATE.leased &&
      found.page.token(found.position) === token;
    return {
      freedBytes: found === undefined ? 0 : sizeOfClass(found.page.sizeClass(found.position)),
      resultBytes: omissionReason === "" ? result.length : encodeUtf8(omissionReason).length,
      targets,
      inTransit,
      lease: isHeld
        ? {
            sequence: toSequence(sequence),
            token: fencingToken(token),
            endsAtMs: found.page.visibleAt(found.position),
          }
        : undefined,
    };
  }

  /** Returns the lanes that the copies of a validated publish can enter, including the dead-letter lanes. */
  lanesOfPublish(command: Uint8Array): ReadonlySet<number> {
    const lanes = new Set<number>();
    const messages = partsOf(command).flatMap((part) => readPublish(fieldsOf(part)));
    for (const { matches } of messages)
      for (let at = 0; at < matches.length; at += MATCH_BYTES) {
        const subscription = subscriptionAt(matches, at);
        lanes.add(subscription).add(subscription + 1);
      }
    return lanes;
  }

  /** Returns the queues, topics and partitions for which a validated `deliver` has messages. */
  targetsOfDelivery(command: Uint8Array): readonly number[] {
    const { messages, copies } = readDeliver(fieldsOf(command));
    const targets = new Set(messages.flatMap((message) => message?.envelope.target ?? []));
    const row = copies && new CopyRow(copies);
    while (row?.next() === true) targets.add(row.target);
    return [...targets];
  }
}

function fieldsOf(command: Uint8Array): ByteReader {
  return new ByteReader(command, fieldsOffset(command));
}

function add(sums: Map<number, number>, key: number, bytes: number): void {
  sums.set(key, (sums.get(key) ?? 0) + bytes);
}
