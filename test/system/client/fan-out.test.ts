/** Tests the largest fan-out, and the rights that a fan-out needs, with real nodes. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { textAt } from "../harness/rpc.ts";
import { SecureSite } from "../harness/secure-site.ts";

const NODE_IDS = [1, 2, 3];

/** The bodies of its children have more than 100 MB, which would not fit into its heap. */
const PRODUCER = `
  import { createClient } from "@kqueuey/client";
  const client = createClient({ endpoints: [process.argv[1]] });
  const text = "x".repeat(1_000);
  const { messageId } = await client.fanOut({
    parent: { queue: "assemble", body: "document", key: "document", keepResultMs: 600_000 },
    children: Array.from({ length: 100_000 }, (_, page) => ({ queue: "pages", data: { page, text } })),
  });
  process.stdout.write(messageId);
  await client.close();`;

test("a producer with a small heap sends 100,000 children, and their parent runs once they are done", async () => {
  const cluster = await startCluster({ nodes: 1 });
  await using client = createClient({ endpoints: cluster.endpoints });
  await client.createQueue("assemble");
  await client.createQueue("pages");
  const args = ["--max-old-space-size=80", "--input-type=module", "-e", PRODUCER, cluster.url(1)];
  const { stdout: id } = await promisify(execFile)(process.execPath, args, {
    cwd: import.meta.dirname,
  });
  const pages = new Set<number>();
  client.queue<{ page: number }>("pages").work(({ data }) => void pages.add(data.page));
  client.queue("assemble").work(({ children }) => [children?.done, pages.size]);
  const { data } = await client.queue("assemble").result(id, { waitMs: 300_000 });
  expect(data).toEqual([100_000, 100_000]);
});

test("an access key that may only send to both queues can call fanOut", async () => {
  const site = await SecureSite.create();
  await site.init();
  for (const id of NODE_IDS) site.start(id);
  await site.waitUntilReady(...NODE_IDS);
  for (const queue of ["assemble", "pages", "other"])
    await site.shell(`kqueuey queue create ${queue}`);
  const key = await site.shell(
    "kqueuey key create producer --allow send:assemble,send:pages --json",
  );
  await using client = createClient({
    endpoints: NODE_IDS.map((node) => `https://${site.address(node)}`),
    tls: { ca: site.ca.toString() },
    accessKey: { id: "producer", secret: textAt(JSON.parse(key), "secret") },
  });
  const fanOutTo = (queue: string) =>
    client.fanOut({
      parent: { queue: "assemble", body: "document", key: queue },
      children: [{ queue, body: "page" }],
    });
  const { messageId } = await fanOutTo("pages");
  expect(await fanOutTo("pages")).toMatchObject({ messageId });
  await expect(fanOutTo("other")).rejects.toMatchObject({
    code: "ACCESS_DENIED",
    details: { right: "see", queue: "other" },
  });
});
