/** Builds the requests that pause, resume, limit and cancel whole message groups. */
import { encodeChangeGroups, type QueueId } from "@kqueuey/queue";
import type { Scan } from "../../history/event.ts";
import { commandOf, type KnownQueue, keyOf, type Request } from "../commands.ts";
import type { NamedRequestId } from "../request-ids.ts";
import type { Limit } from "./job-plan.ts";
import { cancelMatchingRequest } from "./job-requests.ts";

/** A change of one message group. A part of a limit that is undefined stays as it is. */
export type NamedGroupChange = { readonly group: string } & (
  | { readonly action: "pause" | "resume" | "resetLimit" }
  | {
      readonly action: "setLimit";
      readonly inFlight: number | undefined;
      readonly rate: Limit["rate"] | null;
    }
);

/** One step of the cancellation of a message group's messages. */
interface GroupStep extends Pick<Scan, "from" | "end" | "includesRunning"> {
  readonly group: string;
  readonly source?: QueueId;
}

/** Builds a change of message groups, which group 0 executes. */
export function changeGroupsRequest(
  queue: KnownQueue,
  named: readonly NamedGroupChange[],
  id: NamedRequestId,
): Request {
  const changes = named.map((change) => ({ key: keyOf(change.group), ...change }));
  const action = named.map((change) => `${change.action} ${change.group}`).join(", ");
  return {
    operation: { kind: "job", action, queue: queue.name },
    request: commandOf((writer) =>
      encodeChangeGroups(writer, { requestId: id.id, queueId: queue.id, changes }),
    ),
    requestKey: id.key,
  };
}

/** Builds one step of a cancellation. With `source`, it cancels only the dead letters from that queue. */
export function scanRequest(
  partition: KnownQueue,
  { source, ...step }: GroupStep,
  id: NamedRequestId,
): Request {
  const filter = [
    { kind: "group", key: keyOf(step.group) } as const,
    ...(source === undefined
      ? []
      : [{ kind: "source", sources: [{ kind: "queue", id: source }] } as const]),
  ];
  return cancelMatchingRequest(partition, { source, ...step }, filter, id);
}
