/**
 * Proposes the entries of one `completeBatch` call as a single command under the call's request id, which is much
 * cheaper than a command and a retry record for each. It handles only the common case: any entry that this command does
 * not store is afterwards completed alone, where it gets its own outcome or error.
 *
 * The lease ensures that an entry takes effect once, whichever way its attempts take. Only the outcome depends on the
 * way, because an entry that this command has stored is `gone` when it is completed alone.
 */

import { ByteWriter, type Crc32 } from "@kqueuey/base";
import { KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import {
  type CompletionFields,
  ENTRY_OPERATIONS_MAX,
  encodeCompleteBatch,
  type LeaseReference,
  operationsOfCompletions,
  type RequestId,
  requestIdAtPartition,
  SETTLED,
} from "@kqueuey/queue";
import { wasApplied } from "../calls/command-outcomes.ts";
import type { Holder } from "../calls/holders.ts";
import type { QueueCall } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { holderOf } from "../calls/receipt-holders.ts";
import { contentOfValues } from "../calls/request-ids.ts";
import type { Completion } from "../job-api.ts";
import { checkSizes, NO_COMPLETION, toFields } from "./completion-fields.ts";
import type { FollowUpTargets } from "./follow-up-targets.ts";

/** A larger command gains nothing from being joint, and might not fit into a log entry. */
const COMMAND_BYTES_MAX = RELAXED_LIMITS.batchBytes.max;

/** The collaborators of {@link JointCompletion}. */
interface JointCompletionDeps {
  readonly calls: QueueCalls;
  readonly crc32: Crc32;
}

/** An entry and the lease that its receipt names. */
interface Delivery {
  readonly completion: Completion;
  readonly lease: LeaseReference;
}

/** The joint command of one call. */
export class JointCompletion {
  readonly #deps: JointCompletionDeps;
  readonly #call: QueueCall;
  readonly #holder: Holder;
  readonly #deliveries: readonly Delivery[];
  readonly #requestId: RequestId;
  /** The `SETTLED` result of each entry, once the command is known to have been applied. */
  #results: Uint8Array | undefined;

  /** Returns undefined unless all receipts are valid and come from the same partition of the queue. */
  static of(
    deps: JointCompletionDeps,
    call: QueueCall,
    entries: readonly Completion[],
  ): JointCompletion | undefined {
    const { receipts } = deps.calls.secret.get();
    const deliveries: Delivery[] = [];
    let holder: Holder | undefined;
    for (const completion of entries) {
      const lease = receipts.read(completion.receiptHandle);
      holder ??= lease && holderOf(call.location, lease.queueId);
      if (lease === undefined || lease.queueId !== holder?.queueId) return undefined;
      deliveries.push({ completion, lease });
    }
    return holder && new JointCompletion(deps, call, holder, deliveries);
  }

  private constructor(
    deps: JointCompletionDeps,
    call: QueueCall,
    holder: Holder,
    deliveries: readonly Delivery[],
  ) {
    this.#deps = deps;
    this.#call = call;
    this.#holder = holder;
    this.#deliveries = deliveries;
    // The stored results refer to the entries by position, so the id covers their leases.
    const leases = deliveries.map(({ lease }) => lease.token);
    const id = deps.calls.ids.make(call.context, "completeBatch", call.queue, (crc) =>
      contentOfValues(leases, crc),
    );
    this.#requestId = requestIdAtPartition(id, call.location.queueId, holder.queueId);
  }

  /** Whether the command is known to have stored the entry at this position. */
  hasStored(position: number): boolean {
    return this.#results?.[position] === SETTLED.ok;
  }

  /** Proposes the command, unless the batch is too large. */
  async propose(targets: FollowUpTargets): Promise<void> {
    const completions = await Promise.all(
      this.#deliveries.map((each) => this.#prepare(each, targets)),
    );
    if (operationsOfCompletions(completions) <= ENTRY_OPERATIONS_MAX)
      await this.#submit(completions);
  }

  /** Learns the results of an earlier attempt, which may have been applied although this one has not. */
  async findEarlierAttempt(): Promise<void> {
    if (this.#results !== undefined) return;
    if (await wasApplied(this.#deps.calls, this.#call.context, this.#holder, this.#requestId))
      await this.#submit([NO_COMPLETION]);
  }

  /** An invalid entry keeps its position without effect. It gets its error when it is completed alone. */
  async #prepare(
    { completion, lease }: Delivery,
    targets: FollowUpTargets,
  ): Promise<CompletionFields> {
    const { messages } = completion;
    try {
      checkSizes(completion);
      const followUps = messages.length === 0 ? [] : await targets.prepare(this.#call, messages);
      return toFields(completion, lease, followUps);
    } catch (error) {
      if (!KQueueyError.is(error)) throw error;
      return NO_COMPLETION;
    }
  }

  async #submit(completions: readonly CompletionFields[]): Promise<void> {
    const { calls, crc32 } = this.#deps;
    const { context, queue } = this.#call;
    const { group, queueId } = this.#holder;
    const writer = new ByteWriter(64 * completions.length);
    encodeCompleteBatch(writer, { requestId: this.#requestId, queueId, completions }, crc32);
    if (writer.length > COMMAND_BYTES_MAX) return;
    const outcome = await calls.propose(context, { group, queue }, writer.view());
    if (outcome.kind === "settled") this.#results = outcome.results;
  }
}
