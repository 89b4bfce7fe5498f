/** Tests the polling loop behind the watch methods. */
import { StatusResponseSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { watched } from "./watching.ts";

function start() {
  const [gone, stopping] = [new AbortController(), new AbortController()];
  const cluster = { leader: 1, looks: 0 };
  const answers = watched({
    schema: StatusResponseSchema,
    look: () => {
      cluster.looks += 1;
      return Promise.resolve({ leader: cluster.leader });
    },
    gone: gone.signal,
    stopping: stopping.signal,
    everyMs: 1,
  });
  return { cluster, answers, gone, stopping };
}

test("says what is so at once, and then what has changed", async () => {
  const { cluster, answers, gone } = start();
  expect((await answers.next()).value).toMatchObject({ leader: 1 });
  const next = answers.next();
  while (cluster.looks < 5) await new Promise((resolve) => setImmediate(resolve));
  cluster.leader = 2;
  expect((await next).value).toMatchObject({ leader: 2 });
  gone.abort();
  expect(await answers.next()).toEqual({ done: true, value: undefined });
});

test("ends when the node stops, also for who comes then", async () => {
  const { answers, stopping } = start();
  await answers.next();
  const next = answers.next();
  stopping.abort();
  expect((await next).done).toBe(true);

  const late = start();
  late.stopping.abort();
  expect((await late.answers.next()).value).toMatchObject({ leader: 1 });
  expect((await late.answers.next()).done).toBe(true);
});
