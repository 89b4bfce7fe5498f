/** Tests the polling loop behind the streaming watch methods, such as WatchStatus. */
import { StatusResponseSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { nodeHost } from "../../host/node-host.ts";
import { watchResults } from "./watch.ts";

function start() {
  const [gone, stopping] = [new AbortController(), new AbortController()];
  const cluster = { leader: 1, polls: 0 };
  const results = watchResults({
    host: nodeHost,
    schema: StatusResponseSchema,
    poll: () => {
      cluster.polls += 1;
      return Promise.resolve({ leader: cluster.leader });
    },
    disconnected: gone.signal,
    stopping: stopping.signal,
    intervalMs: 1,
  });
  return { cluster, results, gone, stopping };
}

test("a watch yields the current value immediately and then only changes", async () => {
  const { cluster, results, gone } = start();
  expect((await results.next()).value).toMatchObject({ leader: 1 });
  const next = results.next();
  while (cluster.polls < 5) await new Promise((resolve) => setImmediate(resolve));
  cluster.leader = 2;
  expect((await next).value).toMatchObject({ leader: 2 });
  gone.abort();
  expect(await results.next()).toEqual({ done: true, value: undefined });
});

test("a watch ends when the node stops, and a watch that starts during shutdown yields a single value", async () => {
  const { results, stopping } = start();
  await results.next();
  const next = results.next();
  stopping.abort();
  expect((await next).done).toBe(true);

  const late = start();
  late.stopping.abort();
  expect((await late.results.next()).value).toMatchObject({ leader: 1 });
  expect((await late.results.next()).done).toBe(true);
});
