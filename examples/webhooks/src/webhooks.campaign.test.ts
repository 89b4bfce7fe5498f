/** Tests the sender over weeks of virtual time, on a cluster inside this process. */
import { startTestCluster } from "@kqueuey/client/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { remind, setUp, startWorkers } from "./webhooks.ts";

/** Starts the sender. `requests` returns the days on which the webhooks with a text in their id were posted. */
async function start(respond: (body: string, day: string) => ResponseInit = () => ({})) {
  const kq = await startTestCluster({ now: new Date("2027-03-01T12:00:00Z") });
  const posts: { body: string; day: string }[] = [];
  const stub = vi.spyOn(globalThis, "fetch").mockImplementation(async (url, init) => {
    const [body, day] = [await new Request(url, init).text(), kq.now().toISOString().slice(5, 10)];
    posts.push({ body, day });
    return new Response(null, respond(body, day));
  });
  onTestFinished(() => kq.stop().finally(() => stub.mockRestore()));
  const client = kq.client();
  const customers = [{ name: "Müller & Co", url: "http://customer.test" }];
  await setUp(client, customers);
  startWorkers(client, customers);
  const requests = (id: string) => posts.flatMap(({ body, day }) => (body.includes(id) ? day : []));
  return { kq, client, requests, webhooks: client.queue("webhooks") };
}

test("an unpaid invoice gets its reminder after 30 days, and every night has a digest", async () => {
  const { kq, client, requests, webhooks } = await start();
  await remind(client, "Müller & Co", "invoice-1");
  await remind(client, "Müller & Co", "invoice-2");
  await webhooks.cancel({ slot: "invoice-2" });
  await kq.advance("31d");
  expect([requests("invoice-1"), requests("invoice-2")]).toEqual([["03-31"], []]);
  expect(requests("digest")).toHaveLength(31);
});

test("a webhook that is postponed more often than it has attempts is still delivered", async () => {
  const closed = { status: 503, headers: { "retry-after": "86400" } };
  const { kq, client, requests, webhooks } = await start((body, day) =>
    body.includes("order") && day < "03-11" ? closed : {},
  );
  const { messageId } = await webhooks.send({ data: { id: "order-1" }, groupId: "Müller & Co" });
  await kq.advance("11d");
  expect(requests("order-1")).toHaveLength(11);
  const { record } = await client.explainMessage("webhooks", messageId);
  expect(record).toMatchObject({ attempts: 1, finished: { outcome: "done" } });
});
