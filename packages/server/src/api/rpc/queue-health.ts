/** The native API's health check of queues. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import { type QueueRankingSchema, toFindingMessage } from "@kqueuey/contract";
import type { QueueRankings } from "../../broker/health-api.ts";
import { contextFor } from "./caller.ts";
import type { Handlers } from "./handler-types.ts";
import { toQueueStats } from "./inspection.ts";

/** The handler of GetQueueHealth. */
export const QUEUE_HEALTH_HANDLERS: Handlers<"getQueueHealth"> = {
  async getQueueHealth(broker, caller, { queue, search }) {
    const context = queue === "" ? caller : contextFor(caller, queue, "");
    const health = await broker.getQueueHealth(context, { queue, search });
    const { queueCount, diagnosedCount, attentionCount, unknownCount, countedMs } = health;
    return {
      findings: health.findings.map(
        ({ cause = "", facts = "", isExpected = false, ...finding }) => ({
          finding: toFindingMessage(finding),
          cause,
          facts,
          isExpected,
        }),
      ),
      notes: health.notes.map(toFindingMessage),
      ...{ queueCount, diagnosedCount, attentionCount, unknownCount },
      countedMs: countedMs === undefined ? undefined : BigInt(Math.round(countedMs)),
      failures: toRanking(health.failures),
      deadLetters: toRanking(health.deadLetters),
      oldest: toRanking(health.oldest),
      withoutWorkers: toRanking(health.withoutWorkers),
    };
  },
};

function toRanking({
  queues,
  count,
}: QueueRankings["failures"]): MessageInitShape<typeof QueueRankingSchema> {
  return { queues: queues.map(toQueueStats), count };
}
