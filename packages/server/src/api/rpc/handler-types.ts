/** The types of the native API's handlers. They follow from the method table, so a missing handler does not compile. */
import type { RpcRequest, RpcResponseInit, SchemaMethod } from "@kqueuey/contract";
import type { Broker } from "../../broker/broker.ts";
import type { Caller } from "./caller.ts";

/** Serves one method: it validates the request, calls the broker and returns the initializer of the response. */
export type Handler<M extends SchemaMethod> = (
  broker: Broker,
  caller: Caller,
  request: RpcRequest<M>,
) => Promise<RpcResponseInit<M>>;

/** One handler for each of the methods in `Names`, except for the message methods and the streaming methods. */
export type Handlers<Names extends string> = {
  readonly [M in Names & SchemaMethod]: Handler<M>;
};
