/** Tests responses that break the rules of HTTP, with a server that writes raw bytes. */
import { once } from "node:events";
import { createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { BrokenConnection, HttpEndpoint } from "./http-endpoint.ts";
import { OUTPUT_BYTES_MAX } from "./job-output.ts";

/** Starts a server, and returns a function that posts to it. `late` precedes each further response on a connection. */
async function serve(response: string, late?: string): Promise<() => Promise<string>> {
  const server = createServer((socket) => {
    socket.on("error", () => undefined);
    socket.on("data", () => {
      if (late === undefined) socket.end(response);
      else socket.write(socket.bytesWritten === 0 ? response : late + response);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error("the server has no port");
  const endpoint = new HttpEndpoint(new URL(`http://127.0.0.1:${address.port}`), undefined);
  onTestFinished(() => {
    endpoint.close();
    server.close();
  });
  const { signal } = new AbortController();
  const post = { headers: ["Content-Length", "0"], body: new Uint8Array(), signal };
  return async () => (await endpoint.post(post, "pooled")).body.toString();
}

const ok = (headers = ""): string => `HTTP/1.1 200 OK\r\n${headers}Content-Length: 4\r\n\r\ndone`;
const NO_CONTENT = "HTTP/1.1 204 No Content\r\nContent-Length: 4\r\n\r\n";

test.each([
  ["status 204 and a body", `${NO_CONTENT}null`, ""],
  ["more bytes than its Content-Length", `${ok()}\n\nextra`, "done"],
  ["20 kB of headers", ok(`X-Debug: ${"x".repeat(20_000)}\r\n`), "done"],
  ["a control character in a header", ok("X-Debug: \u0001\r\n"), "done"],
  ["bare line feeds", ok().replaceAll("\r", ""), "done"],
])("a response with %s is accepted", async (_what, response, body) => {
  const post = await serve(response);
  expect(await post()).toBe(body);
});

test("the late body of a 204 response does not break the next request", async () => {
  const post = await serve(NO_CONTENT, "null");
  expect([await post(), await post(), await post()]).toEqual(["", "", ""]);
});

test("a response that ends early counts as a broken connection", async () => {
  const post = await serve(ok().slice(0, -1));
  await expect(post()).rejects.toThrow(BrokenConnection);
});

test("a very large body keeps its start and its end", async () => {
  const length = 2 * OUTPUT_BYTES_MAX + 500_000;
  const post = await serve(`HTTP/1.1 200 OK\r\n\r\n<${"x".repeat(length)}>`);
  const body = await post();
  expect([body.at(0), body.at(-1), body.length < length]).toEqual(["<", ">", true]);
});
