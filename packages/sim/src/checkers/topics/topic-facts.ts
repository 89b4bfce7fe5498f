/**
 * Joins the models of all Raft groups with the history of the topic workload. The model of each group follows only its
 * own log, so the checkers use these facts to verify what one group has logged about another.
 */
import { type GroupId, must } from "@kqueuey/base";
import type { Auditor } from "../../auditor/auditor.ts";
import type { Message } from "../../auditor/model.ts";
import type { Subscription } from "../../auditor/topics/subscriptions.ts";
import type { Copy, Publication } from "../../auditor/topics/topic-model.ts";
import type { Offer } from "../../auditor/topics/topic-rules.ts";
import { GROUP } from "../../cluster/cluster.ts";
import { POLICY_ATTRIBUTE, permitsCopies } from "../../cluster/topic-ports.ts";
import type { MessageId, NewMessage } from "../../history/event.ts";
import type { Call, History } from "../../history/history.ts";
import { managedNameOf } from "../../workload/managed-queues.ts";
import { messageIdOf } from "../../workload/response.ts";
import type { CalmPeriods } from "../calm-periods.ts";
import type { Evidence } from "../checker.ts";
import type { GroupAudit } from "../observed-groups.ts";

/** A check of one guarantee, which yields a description of each violation. */
export interface TopicCheck {
  readonly name: string;
  readonly promise: string;
  check(facts: TopicFacts): Iterable<string | Evidence>;
}

/** A call that publishes a batch. */
export interface PublishCall extends Call {
  readonly messages: readonly NewMessage[];
}

/** The record of a copy in a queue, and when it was stored in true time. */
export interface Arrival {
  readonly message: Message;
  readonly atMs: number;
  readonly isDeadLetter: boolean;
  readonly group: GroupId;
}

/** Where a lane led after some entry of group 0. */
export interface LaneTarget {
  readonly subscription: Subscription | undefined;
  /** The id of the queue, or undefined if there was none. */
  readonly queue: number | undefined;
  /** Whether the queue existed and accepted the subscription's copies. */
  readonly isOpen: boolean;
}

/** What happened to the topics in a finished run. */
export class TopicFacts {
  readonly audits: ReadonlyMap<GroupId, GroupAudit>;
  readonly metadata: GroupAudit;
  readonly calm: CalmPeriods;
  readonly calls: readonly Call[];
  readonly publishes: readonly PublishCall[];
  /** In the order of true time. */
  readonly publications: readonly Publication[];
  readonly copies: readonly Copy[];
  /** The offers of each copy to any queue, by the copy's id. */
  readonly offers: Map<MessageId, (Offer & { readonly group: GroupId })[]> = new Map();
  readonly #groups = new Map<Publication, GroupId>();

  constructor(audits: ReadonlyMap<GroupId, GroupAudit>, history: History, calm: CalmPeriods) {
    this.audits = audits;
    this.metadata = this.auditOf(GROUP);
    this.calm = calm;
    this.calls = history.calls();
    this.publishes = this.calls.flatMap((call) => {
      const { operation } = call.invoked;
      return operation.kind === "send" ? [{ messages: operation.messages, ...call }] : [];
    });
    for (const [group, { auditor }] of audits) {
      const topics = [...auditor.topics.all.values()];
      for (const each of topics.flatMap(({ publications }) => publications))
        this.#groups.set(each, group);
      for (const offer of auditor.topics.offers)
        this.offers.set(offer.id, [...(this.offers.get(offer.id) ?? []), { group, ...offer }]);
    }
    this.publications = [...this.#groups.keys()].sort(
      (a, b) => this.timeOf(a) - this.timeOf(b) || a.sequence - b.sequence,
    );
    this.copies = this.publications.flatMap(({ copies }) => copies);
  }

  auditOf(group: GroupId): GroupAudit {
    return must(this.audits.get(group), "the model of a group");
  }

  groupOf(publication: Publication): GroupId {
    return must(this.#groups.get(publication), "the group of a publication");
  }

  /** Returns the true time of an entry in the publication's group, by default of the entry that has the publish. */
  timeOf(publication: Publication, index: number = publication.index): number {
    return this.auditOf(this.groupOf(publication)).log.timeOf(index);
  }

  /** Returns the publications that the response to a publish names, or none if it was not confirmed. */
  confirmedBy({ completed }: Call): (Publication | undefined)[] {
    const ids = completed?.response.kind === "sent" ? completed.response.messageIds : [];
    return ids.map((id) => this.publications.find((each) => each.id === id));
  }

  arrivalsOf(copy: Copy): Arrival[] {
    return (this.offers.get(idOf(copy)) ?? []).flatMap(
      ({ message, index, group, isDeadLetter }) => {
        const atMs = this.auditOf(group).log.timeOf(index);
        return message === undefined ? [] : [{ message, atMs, group, isDeadLetter }];
      },
    );
  }

  /** Whether one of a copy's lanes had a target that passes `test` at any time in a period. */
  hadTarget(
    lane: { readonly copy: Copy; readonly isDeadLetter: boolean },
    [fromMs, untilMs]: readonly [number, number],
    test: (target: LaneTarget) => boolean,
  ): boolean {
    const { auditor, log } = this.metadata;
    const first = log.indexBefore(fromMs);
    for (let index = log.indexBefore(untilMs + 1); index >= first; index--) {
      if (test(targetAt(auditor, lane.copy, lane.isDeadLetter, index))) return true;
    }
    return false;
  }
}

/** Resolves one of a copy's lanes in the model of group 0, as it was after the entry at `index`. */
export function targetAt(
  { subscriptions, catalogue }: Auditor,
  copy: Copy,
  isDeadLetter: boolean,
  index: number,
): LaneTarget {
  const state = subscriptions.stateAt(copy.publication.topic.queue.publicId, index);
  const subscription = state.subscriptions.find(({ id }) => id === copy.subscription);
  if (subscription === undefined) return { subscription, queue: undefined, isOpen: false };
  const { name, isTrusted } = laneOf(subscription, isDeadLetter);
  const queue = catalogue.idAt(name, index);
  if (queue === undefined) return { subscription, queue, isOpen: false };
  const policy = catalogue.textAt(queue, POLICY_ATTRIBUTE, index);
  return { subscription, queue, isOpen: permitsCopies(policy, isTrusted) };
}

/** The managed queue of the subscribed queue replaces a missing dead-letter queue, and is trusted like its owner. */
function laneOf(
  { queue, deadLetterQueue, copyPolicy, isQueueTrusted, isDeadLetterTrusted }: Subscription,
  isDeadLetter: boolean,
): { readonly name: string; readonly isTrusted: boolean } {
  if (!isDeadLetter) return { name: queue, isTrusted: isQueueTrusted };
  if (deadLetterQueue === "" && copyPolicy !== "drop")
    return { name: managedNameOf(queue), isTrusted: isQueueTrusted };
  return { name: deadLetterQueue, isTrusted: isDeadLetterTrusted };
}

/** Returns the message id that a copy has in its queue. */
export function idOf({ publication, sequence }: Copy): MessageId {
  return messageIdOf(publication.topic.queue.id, sequence);
}

/** Names a copy in the description of a violation. */
export function describeCopy(copy: Copy): string {
  return `the copy ${idOf(copy)} of ${copy.publication.body} for subscription ${copy.subscription}`;
}
