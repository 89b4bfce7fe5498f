/** Generates the step that lists the workers of a queue. */
import type { Caller } from "../caller.ts";
import { callText, step } from "../step.ts";
import type { Generator } from "./choices.ts";

/** Each leader forgets workers at its own times, so the step compares only errors, and that no worker appears twice. */
export const LIST_WORKERS: Generator = {
  weight: 1,
  generate(choices) {
    const queue = choices.queue().name;
    const run = async ({ client }: Caller) => {
      const { workers } = await client.listWorkers(queue);
      return new Set(workers.map(({ name }) => name)).size === workers.length;
    };
    return [step(callText("listWorkers", queue), run)];
  },
};
