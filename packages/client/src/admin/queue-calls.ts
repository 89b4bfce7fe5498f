/** Executes the calls of `JobService` for one queue. */

import { KQueueyError, type RpcRequestInit, type RpcResponse } from "@kqueuey/contract";
import type { Timers } from "../api/transport.ts";
import type { CallOptions } from "../api/types.ts";
import { type Requirement, requires } from "../compatibility/requirements.ts";
import type { ProtobufMethod } from "../rpc/protobuf-call.ts";
import type { RequestIds } from "../rpc/request-ids.ts";
import type { Admin } from "./admin.ts";

/** Sends job control calls with the generated protobuf codec. */
export class JobCalls {
  readonly queue: string;
  readonly timers: Timers;
  readonly #admin: Admin;
  readonly #ids: RequestIds;

  constructor(queue: string, admin: Admin, ids: RequestIds, timers: Timers) {
    this.timers = timers;
    this.queue = queue;
    this.#admin = admin;
    this.#ids = ids;
  }

  /** Returns the fields with which every request that changes something starts. */
  head(): { readonly queue: string; readonly requestId: string } {
    return { queue: this.queue, requestId: this.#ids.next() };
  }

  execute<M extends ProtobufMethod>(
    method: M,
    request: RpcRequestInit<M>,
    options: CallOptions,
    requirement: Requirement = requires("jobControl", method),
  ): Promise<RpcResponse<M>> {
    return this.#admin.exchange(method, request, options, { requirement });
  }
}

/** Returns `value` as one of the known outcomes. Throws INTERNAL if a node has responded with another one. */
export function knownOutcome<const Outcome extends string>(
  value: string,
  known: readonly Outcome[],
): NoInfer<Outcome> {
  const outcome = known.find((each) => each === value);
  if (outcome !== undefined) return outcome;
  const text = `the node responded with the unknown outcome ${JSON.stringify(value)}: upgrade @kqueuey/client`;
  throw new KQueueyError("INTERNAL", text);
}
