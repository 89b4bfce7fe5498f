/** Generates the calls with which a mover reads and removes messages. */
import type { ExportedMessage } from "../../../../../packages/client/src/index.ts";
import type { Caller } from "../caller.ts";
import { inPromisedOrder } from "../freedoms.ts";
import { callText, step } from "../step.ts";
import type { Generator } from "./choices.ts";
import { isNotEmpty } from "./messages.ts";

/** The generators of `exportMessages` and `removeMessages`. */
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
} satisfies Record<string, Generator>;

async function exportAll({ client }: Caller, queue: string): Promise<ExportedMessage[]> {
  const messages: ExportedMessage[] = [];
  let after: string | undefined;
  do {
    const page = await client.exportMessages(queue, { after, limit: 3 });
    messages.push(...page.messages);
    after = page.nextAfter;
  } while (after !== undefined);
  return messages;
}
