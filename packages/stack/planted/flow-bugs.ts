/** The bugs that are planted in joins, repairs, listings and cancellations of flows. */
import { type FlowRound, PLAIN_FLOWS } from "../src/fan-in/flows/flow-plan.ts";
import { bug, type StackBug } from "./stack-bug.ts";

/** At least one bug for each check of the flow application. */
export const FLOW_BUGS: readonly StackBug[] = [
  bug("joined-parent-has-no-claim", "joined-parents", {
    file: "server/src/broker/fan-in/joining-sender.ts",
    find: "if (outer === undefined) return { message };",
    replace: "if (outer === undefined || job.state) return { message };",
    tuning: flows("run"),
  }),
  bug("repair-fills-a-done-place", "done-places", {
    file: "server/src/broker/fan-in/child-repairs.ts",
    find: "if (state === PLACE.done) return { message, isSkipped: true };",
    replace: "if (state === PLACE.done) return { message: withKeySuffix(message, callSuffix) };",
    tuning: flows("repair"),
  }),
  bug("repair-reuses-the-key-of-a-dead-child", "repaired-places", {
    file: "server/src/broker/fan-in/child-repairs.ts",
    find: '{ message: withKeySuffix(again, callSuffix), resend: "new-key" }',
    replace: '{ message: again, resend: "new-key" }',
    tuning: flows("repair"),
  }),
  bug("listing-skips-joined-parents", "listed-children", {
    file: "server/src/broker/fan-in/flow-walk.ts",
    find: "if (parent?.places === undefined) return [];",
    replace: "if (parent?.places === undefined || path.length > 0) return [];",
    tuning: flows("repair"),
  }),
  // The pause gives a worker the time to receive a parent that the cancelled children have released.
  bug("cancellation-closes-no-joined-parent", "cancelled-flows", {
    file: "server/src/broker/fan-in/flow-cancellation.ts",
    find: "await this.#closeNested(pass);",
    replace: "await sleep(host, 100);",
    tuning: flows("cancel"),
  }),
  bug("cancellation-leaves-the-joined-parents", "cancelled-flows", {
    file: "server/src/broker/fan-in/flow-cancellation.ts",
    find: "if (found.length === 0) return true;",
    replace: "if (found.length >= 0) return true;",
    tuning: flows("cancel"),
  }),
];

function flows(round: FlowRound): StackBug["tuning"] {
  return { senders: [], flows: { ...PLAIN_FLOWS, rounds: [round] } };
}
