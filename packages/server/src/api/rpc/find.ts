/** The native API's search across queues, on the generated protobuf messages. */
import { KQueueyError } from "@kqueuey/contract";
import { FIND_FIELDS, SEARCH_QUEUES_MAX } from "../../broker/find-api.ts";
import { checkQueueName, checkRange } from "./caller.ts";
import type { Handlers } from "./handler-types.ts";
import { toPeekedMessage } from "./inspection.ts";

const TEXT_LENGTH = { min: 1, max: 1_024 };

/** The handler of FindMessages. */
export const FIND_HANDLERS: Handlers<"findMessages"> = {
  async findMessages(broker, caller, request) {
    const { text, queues, cursor } = request;
    checkRange("the length of text", text.length, TEXT_LENGTH);
    checkRange("the number of queues", queues.length, { min: 0, max: SEARCH_QUEUES_MAX });
    for (const queue of queues) checkQueueName(queue);
    const by = FIND_FIELDS.find((each) => each === request.by);
    if (by === undefined && request.by !== "")
      throw new KQueueyError("INVALID_ARGUMENT", `by must be one of ${FIND_FIELDS.join(", ")}`);
    const sinceMs = Number(request.sinceMs);
    const untilMs = Number(request.untilMs) || undefined;
    if (untilMs !== undefined && untilMs < sinceMs)
      throw new KQueueyError("INVALID_ARGUMENT", "the time range ends before it starts");
    const page = await broker.findMessages(caller, { text, by, queues, sinceMs, untilMs, cursor });
    return {
      ...page,
      matches: page.matches.map((each) => ({ ...each, message: toPeekedMessage(each.message) })),
      gaps: page.gaps.map((gap) => ({ ...gap, queues: [...gap.queues] })),
    };
  },
};
