/**
 * A baseline server that responds to SendMessageBatch like SQS but stores nothing. It shows the cost of Node's HTTP,
 * JSON and MD5 alone. It sends its port to the parent process.
 */
import { hash, randomUUID } from "node:crypto";
import { createServer } from "node:http";

const server = createServer((request, response) => {
  const chunks = [];
  request.on("data", (chunk) => chunks.push(chunk));
  request.on("end", () => {
    const { Entries } = JSON.parse(Buffer.concat(chunks).toString());
    const Successful = Entries.map(({ Id, MessageBody }) => ({
      Id,
      MessageId: randomUUID(),
      MD5OfMessageBody: hash("md5", MessageBody, "hex"),
    }));
    const body = JSON.stringify({ Successful });
    response.writeHead(200, {
      "Content-Type": "application/x-amz-json-1.0",
      "Content-Length": body.length,
    });
    response.end(body);
  });
});
server.listen(0, "127.0.0.1", () => process.send?.(server.address()?.port));
