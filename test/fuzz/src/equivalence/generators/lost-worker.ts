/** Generates the calls of a worker that is lost while it holds leases, which a real worker cannot be made to do. */
import type { ReceivedMessage } from "../../../../../packages/server/src/broker/broker.ts";
import { CallAborter } from "../../../../../packages/server/src/broker/call-signal.ts";
import { inPromisedOrder } from "../freedoms.ts";
import { callText, type Step, step } from "../step.ts";
import { CRASH_BACKOFF_ROUNDS, DURATIONS, ROUND_MS } from "../timing.ts";

const LEASE = { visibilityTimeoutMs: DURATIONS.lease[0] };
const OPTIONS = { maxMessages: 1_000, waitMs: 0, claimsLastAttempts: true, ...LEASE };
const STOPPING = { keepsDeadline: true, isStopping: true, ...LEASE } as const;

/**
 * A step that receives all messages as a worker, claims those whose body ends in an odd byte, flags half of those as a
 * stopping worker does, and lets all expire. A second crash delays a message, and the jitter of that delay depends on
 * the message's position in its partition. The step therefore waits until any such delay has ended.
 */
export function loseWorker(queue: string): Step {
  return step(callText("loseWorker", queue), async (caller) => {
    const { deployment, node } = caller;
    // These calls bypass the client, so nothing would retry them.
    await deployment.avoidFailures();
    const context = { principal: "anonymous", signal: new CallAborter() };
    const observed = [];
    let mayBackOff = false;
    for (;;) {
      const delivery = await deployment.operation(node, "receive")(context, queue, OPTIONS);
      const { messages, requiresClaims, lastAttempts, suspects, crashedTwice } = delivery;
      for (const [at, { body, groupId, receiveCount }] of messages.entries()) {
        const marks = [lastAttempts, suspects, crashedTwice].map(
          (indexes) => indexes?.includes(at) === true,
        );
        // The messages of a schedule share their body, so the label includes everything that is compared.
        observed.push({
          label: [Buffer.from(body).toString(), receiveCount, requiresClaims, ...marks].join(),
          groupId,
        });
      }
      const claims = messages
        .filter(isClaimed)
        .map(({ receiptHandle }) => ({ receiptHandle, isClaim: true as const, ...LEASE }));
      delivery.written();
      if (messages.length === 0) break;
      mayBackOff ||= messages.some(({ receiveCount }) => receiveCount > 1);
      if (claims.length > 0) await deployment.operation(node, "extend")(context, queue, claims);
      const flags = messages
        .filter(isFlagged)
        .map(({ receiptHandle }) => ({ receiptHandle, ...STOPPING }));
      if (flags.length > 0) await deployment.operation(node, "extend")(context, queue, flags);
    }
    if (mayBackOff) await caller.sleepUntil(CRASH_BACKOFF_ROUNDS * ROUND_MS);
    return inPromisedOrder(queue, observed);
  });
}

function isClaimed({ body }: ReceivedMessage): boolean {
  return (body.at(-1) ?? 0) % 2 === 1;
}

function isFlagged({ body }: ReceivedMessage): boolean {
  return (body.at(-1) ?? 0) % 4 === 1;
}
