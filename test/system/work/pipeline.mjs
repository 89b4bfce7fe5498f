/** The producer and the second stage of pipeline.test.ts: `send DOCUMENT PAGES`, or `translate [BAD_PAGE]`. */
import { writeSync } from "node:fs";
import { createClient, DeadLetter } from "@kqueuey/client";

const client = createClient({ endpoints: process.env.KQUEUEY_ENDPOINT.split(",") });
const [role, ...args] = process.argv.slice(2);

if (role === "send") {
  const [doc, length] = [args[0], Number(args[1])];
  const { messageId } = await client.fanOut({
    parent: { queue: "documents", data: { doc }, key: doc },
    children: Array.from({ length }, (_, page) => ({
      queue: "pages",
      data: { doc, page, tenant: doc },
      groupId: doc,
    })),
  });
  console.log(messageId);
  await client.close();
} else {
  const translate = ({ data: { doc, page } }) => {
    if (page === Number(args[0])) throw new DeadLetter("the page is unreadable");
    // A buffered line could be lost in a kill, although its job has been acknowledged.
    writeSync(process.stdout.fd, `${doc} ${page}\n`);
  };
  client.queue("translations").work(translate, { onError: () => undefined });
}
