/**
 * Checks that a message has its sender's cost in every queue that it reaches, whether it was sent, scheduled,
 * dead-lettered or redriven, or is a follow-up message. The model reads a moved message's cost from its shipment, and
 * would therefore not notice that the source has left it out.
 */
import { costIn } from "../../workload/jobs/job-maker.ts";
import type { JobCheck } from "./job-facts.ts";

/** Compares the cost of each arrival with the one in its body. */
export const messageCosts: JobCheck = {
  name: "message-costs",
  promise: "every copy of a message keeps its cost",
  *check({ queues }) {
    for (const { model, arrivals } of queues) {
      for (const { index, view, body } of arrivals) {
        const cost = view.job?.cost ?? 1;
        if (cost !== costIn(body))
          yield `at index ${index}, ${body} arrived in ${model.name} with a cost of ${cost}`;
      }
    }
  },
};
