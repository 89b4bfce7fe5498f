/** Executes the calls of `JobService` for one queue. */
import {
  create,
  type DescMessage,
  type MessageInitShape,
  type MessageShape,
} from "@bufbuild/protobuf";
import { KQueueyError, type MethodName } from "@kqueuey/contract";
import type { Admin } from "../admin/admin.ts";
import type { CallOptions } from "../api/types.ts";
import type { RequestIds } from "../rpc/request-ids.ts";

/** The request and response types of a call. */
interface Rpc<Q extends DescMessage, A extends DescMessage> {
  readonly input: Q;
  readonly output: A;
}

/** Sends job control calls with the generated protobuf codec. */
export class JobCalls {
  readonly queue: string;
  readonly #admin: Admin;
  readonly #ids: RequestIds;

  constructor(queue: string, admin: Admin, ids: RequestIds) {
    this.queue = queue;
    this.#admin = admin;
    this.#ids = ids;
  }

  /** Returns the fields with which every request that changes something starts. */
  head(): { readonly queue: string; readonly requestId: string } {
    return { queue: this.queue, requestId: this.#ids.next() };
  }

  execute<Q extends DescMessage, A extends DescMessage>(
    method: MethodName,
    { input, output }: Rpc<Q, A>,
    request: MessageInitShape<Q>,
    options: CallOptions,
  ): Promise<MessageShape<A>> {
    return this.#admin.exchange(
      {
        method,
        queue: this.queue,
        mutates: "requestId" in request,
        jobFeature: method,
        request: [input, create(input, request)],
        response: output,
      },
      options,
    );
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
