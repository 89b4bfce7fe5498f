/**
 * Pairs each message that a client received from a FIFO queue with its record in the auditor's reference model, for the
 * FIFO checkers.
 */

import type { Auditor } from "../auditor/auditor.ts";
import type { Grant, Message } from "../auditor/model.ts";
import type { GrantedMessage } from "../history/event.ts";
import type { History } from "../history/history.ts";

/** A message as a client received it, with its record in the model. */
export interface ObservedGrant {
  readonly observed: GrantedMessage;
  readonly grantedAt: number;
  readonly message: Message;
  /** The model's grant with the same token, if that grant is for this message. */
  readonly grant: Grant | undefined;
}

/** The messages of one response, in order. Replayed responses are omitted because they carry no grant time. */
export interface FifoResponse {
  readonly call: number;
  readonly grants: readonly ObservedGrant[];
}

/** Collects the non-empty responses to receives from FIFO queues. */
export function fifoResponsesOf(auditor: Auditor, history: History): FifoResponse[] {
  const stored = messagesByName(auditor);
  const responses: FifoResponse[] = [];
  for (const { invoked, completed } of history.calls()) {
    const { operation } = invoked;
    if (operation.kind !== "receive" || completed?.response.kind !== "granted") continue;
    if (auditor.queuesNamed(operation.queue)[0]?.fifo === undefined) continue;
    const grants: ObservedGrant[] = [];
    for (const observed of completed.response.messages) {
      const { grantedAt } = observed;
      if (grantedAt === undefined) continue;
      // A message that was moved out and back has several records for the same queue.
      const message = stored
        .get(nameOf(operation.queue, observed))
        ?.findLast(({ arrivedAtMs }) => arrivedAtMs <= grantedAt);
      if (message === undefined) continue;
      const grant = auditor.grantOf(operation.queue, observed.token);
      const isSame = grant?.message === message;
      grants.push({ observed, grantedAt, message, grant: isSame ? grant : undefined });
    }
    if (grants.length > 0) responses.push({ call: invoked.call, grants });
  }
  return responses;
}

function messagesByName(auditor: Auditor): Map<string, Message[]> {
  const stored = new Map<string, Message[]>();
  for (const message of auditor.rules.messages) {
    if (message.queue.fifo === undefined) continue;
    const name = nameOf(message.queue.name, { messageId: message.id });
    const known = stored.get(name);
    if (known === undefined) stored.set(name, [message]);
    else known.push(message);
  }
  return stored;
}

function nameOf(queue: string, { messageId }: Pick<GrantedMessage, "messageId">): string {
  return `${queue} ${messageId}`;
}

/** Returns a key for the message's group that is unique across queues. */
export function groupNameOf({ queue, group }: Message): string {
  return `${queue.id} ${group}`;
}
