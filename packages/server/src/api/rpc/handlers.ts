/** The handlers of all native methods that are off the hot path. Connect and the WebSocket stream both bind them. */
import type { DescMessage, DescMethodUnary, Message, MessageInitShape } from "@bufbuild/protobuf";
import { descriptorOf, type SchemaMethod } from "@kqueuey/contract";
import type { Broker } from "../../broker/broker.ts";
import { ADMINISTRATION_HANDLERS } from "./administration.ts";
import type { Caller } from "./caller.ts";
import { CHILDREN_HANDLERS } from "./children.ts";
import { DEAD_LETTER_HANDLERS } from "./dead-letters.ts";
import { FIND_HANDLERS } from "./find.ts";
import type { Handlers } from "./handler-types.ts";
import { INSPECTION_HANDLERS } from "./inspection.ts";
import { JOB_HANDLERS } from "./job-control.ts";
import { QUEUE_HEALTH_HANDLERS } from "./queue-health.ts";
import { TOPIC_HANDLERS } from "./topics.ts";

/** A handler as a transport sees it. The transport must decode `request` with the descriptor of the handler's method. */
export type UntypedHandler = (
  broker: Broker,
  caller: Caller,
  request: Message,
) => Promise<MessageInitShape<DescMessage>>;

/** The handler of each method. */
export const HANDLERS: Handlers<SchemaMethod> = {
  ...ADMINISTRATION_HANDLERS,
  ...CHILDREN_HANDLERS,
  ...DEAD_LETTER_HANDLERS,
  ...FIND_HANDLERS,
  ...INSPECTION_HANDLERS,
  ...QUEUE_HEALTH_HANDLERS,
  ...JOB_HANDLERS,
  ...TOPIC_HANDLERS,
};

/** Calls `bind` with the descriptor and the handler of each method, and returns the results by method name. */
export function bindHandlers<T>(
  bind: (method: DescMethodUnary, handle: UntypedHandler) => T,
): Readonly<Record<SchemaMethod, T>> {
  const names = Object.keys(HANDLERS).filter((name): name is SchemaMethod => name in HANDLERS);
  const entries = names.map((name) => [
    name,
    bind(descriptorOf(name), HANDLERS[name] as UntypedHandler),
  ]);
  return Object.fromEntries(entries);
}
