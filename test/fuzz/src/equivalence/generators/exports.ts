/** Generates the calls with which a mover reads, stores and removes messages. */
import type { ExportedMessage } from "../../../../../packages/client/src/index.ts";
import type { Caller } from "../caller.ts";
import { inPromisedOrder } from "../freedoms.ts";
import { callText, step } from "../step.ts";
import type { Generator } from "./choices.ts";
import { isNotEmpty, send } from "./messages.ts";
import { JOBS } from "./queue-roles.ts";

/** The generators of those calls. A generator with the weight 0 runs only in the programs that focus on it. */
export const EXPORT_GENERATORS = {
  exportMessages: {
    weight: 2,
    generate(choices) {
      const { name } = choices.queue();
      const run = async (caller: Caller) => {
        // The ticks of a schedule have equal bodies, so they could not be sorted.
        const sent = (await exportAll(caller, name)).filter(
          ({ message }) => !("kqueuey.tick" in message.attributes),
        );
        const messages = sent.map(({ obstacle, message }) => {
          const { body, attributes, delayMs, ttlMs, ...options } = message;
          // These are the names under which a peek reports the times, which may differ slightly.
          const times = { remainingMs: delayMs, expiresInMs: ttlMs };
          const label = Buffer.from(body).toString();
          return { label, obstacle, names: Object.keys(attributes), ...times, ...options };
        });
        return inPromisedOrder(name, messages);
      };
      return [step(callText("exportAll", name), run, isNotEmpty)];
    },
  },
  removeMessages: {
    weight: 2,
    generate: (choices) =>
      choices.sent().map(({ queue, label }) => {
        const run = async (caller: Caller) => {
          const find = async () =>
            (await exportAll(caller, queue)).filter(({ id }) => id === caller.id(label));
          const handles = (await find()).map(({ handle }) => handle);
          await caller.client.removeMessages(queue, handles);
          return handles.length - (await find()).length;
        };
        return step(callText("exportAndRemove", queue, label), run, (removed) => removed > 0);
      }),
  },
  importMessages: {
    weight: 0,
    needs: ["slots"],
    generate(choices) {
      const label = choices.newLabel();
      const message = { body: label, slot: label };
      const run = async (caller: Caller) => {
        const all = await exportAll(caller, JOBS.name);
        const order = all.find((each) => each.message.slot === label)?.order;
        if (order === undefined) return [];
        const results = await caller.client.importMessages(JOBS.name, [
          { importId: `older-${label}`, message, order: { source: order.source, sequence: 0 } },
          { importId: `foreign-${label}`, message, order: { source: 0, sequence: 1 } },
        ]);
        return results.map(({ outcome }) => outcome);
      };
      return [send(JOBS.name, [message]), step(callText("importIntoSlot", label), run, isNotEmpty)];
    },
  },
  lockExport: {
    weight: 0,
    generate(choices) {
      const { name } = choices.queue();
      const expected = choices.random.pick(["", "a"]);
      const token = choices.random.pick(["", "a", "b"]);
      const run = ({ client }: Caller) => client.lockExport(name, expected, token);
      return [step(callText("lockExport", name, expected, token), run)];
    },
  },
} satisfies Record<string, Generator>;

/** Reads all pages of a queue's export. */
export async function exportAll({ client }: Caller, queue: string): Promise<ExportedMessage[]> {
  const messages: ExportedMessage[] = [];
  let after: string | undefined;
  do {
    const page = await client.exportMessages(queue, { after, limit: 3 });
    messages.push(...page.messages);
    after = page.nextAfter;
  } while (after !== undefined);
  return messages;
}
