/** Executes the calls of `JobService` for one queue. */

import type { RpcRequestInit, RpcResponse } from "@kqueuey/contract";
import type { Timers } from "../api/transport.ts";
import type { CallOptions } from "../api/types.ts";
import type { CallOverrides, ProtobufMethod } from "../rpc/protobuf-call.ts";
import type { RequestIds } from "../rpc/request-ids.ts";
import type { Admin } from "./admin.ts";

/** Sends job control calls with the generated protobuf codec. */
export class QueueCalls {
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
    overrides?: CallOverrides,
  ): Promise<RpcResponse<M>> {
    return this.#admin.exchange(method, request, options, overrides);
  }
}
