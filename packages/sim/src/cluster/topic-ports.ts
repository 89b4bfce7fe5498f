/**
 * The filters and queue policies of simulated topics. The real languages are evaluated by the server, so the simulator
 * replaces them with trivial ones. A message's category is the digit that ends its text, and a filter lists the
 * categories that it accepts.
 */
import { decodeUtf8 } from "@kqueuey/base";
import type { EnginePorts } from "@kqueuey/replica";

/** The character that follows the text of a padded body. */
const PADDING = ".";

/** The categories that a message can have. */
export const CATEGORIES: readonly string[] = ["0", "1", "2"];
/** The string attribute of a queue that has its policy: "allow", "deny", or any other text for neither. */
export const POLICY_ATTRIBUTE = "policy";

/** Whether a filter accepts the message with this text. The empty filter accepts every message. */
export function matchesFilter(filter: string, text: string): boolean {
  return filter === "" || filter.includes(text.slice(-1));
}

/** Whether a queue with this policy accepts the copies of a subscription. */
export function permitsCopies(policy: string | undefined, isTrusted: boolean): boolean {
  return policy === "allow" || (isTrusted && policy !== "deny");
}

/** The ports through which a node's courier evaluates filters and policies. */
export const TOPIC_PORTS: Pick<EnginePorts, "acceptsCopies" | "filterMessage" | "runInSlices"> = {
  filterMessage: ({ body }) => {
    const [text = ""] = decodeUtf8(body)?.split(PADDING) ?? [];
    return ({ filter }) => matchesFilter(filter, text);
  },
  acceptsCopies: ({ queueId, isTrusted }, metadata) =>
    permitsCopies(metadata.extraAttribute(queueId, POLICY_ATTRIBUTE), isTrusted),
  runInSlices: (steps, done) => {
    for (let isDone = false; !isDone;) isDone = steps.next().done === true;
    done(false);
  },
};
