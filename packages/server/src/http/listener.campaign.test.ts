/** Tests the HTTP listener over loopback sockets: routing, limits, delivery tracking and shutdown. */
import http from "node:http";
import http2 from "node:http2";
import net from "node:net";
import { connectNodeAdapter } from "@connectrpc/connect-node";
import { afterEach, describe, expect, test } from "vitest";
import { listenerDefaults } from "../../test/default-deps.ts";
import type { DeliveryHooks, PlainHandler, PlainRequest, PlainResponse } from "./exchange.ts";
import type { HttpLimits } from "./limits.ts";
import { createListener, type Listener } from "./listener.ts";
import { exactPath, pathPrefix, type Routes } from "./router.ts";

const open: Listener[] = [];

afterEach(async () => {
  await Promise.all(open.splice(0).map((listener) => listener.stop(0)));
});

async function start(
  routes: Partial<Routes>,
  limits: Partial<HttpLimits> = {},
): Promise<{ port: number; base: string; listener: Listener; failures: unknown[] }> {
  const failures: unknown[] = [];
  const listener = createListener(
    {
      ...listenerDefaults(),
      host: "127.0.0.1",
      port: 0,
      limits,
      onFailure: (error) => failures.push(error),
    },
    { requests: [], upgrades: [], ...routes },
  );
  open.push(listener);
  const { port } = await listener.listen();
  return { port, base: `http://127.0.0.1:${port}`, listener, failures };
}

function plain(handle: (request: PlainRequest) => Promise<PlainResponse>): Partial<Routes> {
  const handler: PlainHandler = { handle };
  return { requests: [{ kind: "plain", matches: () => true, handler }] };
}

function text(body: string): PlainResponse {
  return { status: 200, headers: { "Content-Type": "text/plain" }, body };
}

/** Sends raw bytes and returns everything received until the server closes the connection. */
function exchangeBytes(port: number, bytes: string | Buffer): Promise<string> {
  return new Promise((resolve) => {
    let received = "";
    const socket = net.connect(port, "127.0.0.1", () => socket.write(bytes));
    socket.on("data", (chunk) => {
      received += chunk.toString("latin1");
    });
    socket.on("error", () => undefined);
    socket.on("close", () => resolve(received));
  });
}

function deferred(): { promise: Promise<void>; resolve: () => void } {
  let resolve: () => void = () => undefined;
  const promise = new Promise<void>((done) => {
    resolve = done;
  });
  return { promise, resolve };
}

function deferredText(): { promise: Promise<string>; resolve: (value: string) => void } {
  let resolve: (value: string) => void = () => undefined;
  const promise = new Promise<string>((done) => {
    resolve = done;
  });
  return { promise, resolve };
}

describe("listener requests", () => {
  test("a handler receives the method, path, query, headers and body, and the client receives its response", async () => {
    const { base } = await start(
      plain(async (request) =>
        text(
          [
            request.method,
            request.path,
            request.query,
            request.header("x-thing"),
            request.header("x-absent"),
            Buffer.from(request.body).toString(),
          ].join("|"),
        ),
      ),
    );
    const response = await fetch(`${base}/a%20b/c?x=1&y=%20`, {
      method: "POST",
      headers: { "X-Thing": "v" },
      body: "häl",
    });
    expect(await response.text()).toBe("POST|/a%20b/c|x=1&y=%20|v||häl");
    expect(response.headers.get("content-type")).toBe("text/plain");
  });

  test("a body of many chunks reaches the handler complete", async () => {
    const { port } = await start(plain(async (request) => text(String(request.body.length))));
    const chunk = `400\r\n${"x".repeat(1024)}\r\n`;
    const head =
      "POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n";
    const reply = await exchangeBytes(port, `${head}${chunk.repeat(300)}0\r\n\r\n`);
    expect(reply).toMatch(/\r\n\r\n307200$/);
  });

  test("a request whose first bytes arrive one at a time is parsed correctly", async () => {
    const { port } = await start(plain(async (request) => text(request.method)));
    const socket = net.connect(port, "127.0.0.1");
    socket.setNoDelay(true);
    for (const part of ["P", "R", "OPFIND / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"]) {
      socket.write(part);
      await new Promise((resolve) => setImmediate(resolve));
    }
    let received = "";
    for await (const chunk of socket) received += String(chunk);
    expect(received).toMatch(/\r\n\r\nPROPFIND$/);
  });

  test("pipelined requests get their responses in order", async () => {
    const { port } = await start(plain(async (request) => text(request.path)));
    const one = (path: string, last = ""): string =>
      `GET ${path} HTTP/1.1\r\nHost: a\r\n${last}\r\n`;
    const reply = await exchangeBytes(
      port,
      one("/1") + one("/2") + one("/3", "Connection: close\r\n"),
    );
    expect(reply.match(/\r\n\r\n\/\d/g)).toEqual(["\r\n\r\n/1", "\r\n\r\n/2", "\r\n\r\n/3"]);
  });

  test("the first matching route handles a request, and no match is a 404", async () => {
    const replies = (body: string): PlainHandler => ({ handle: async () => text(body) });
    const { base } = await start({
      requests: [
        exactPath("/healthz", replies("fine")),
        pathPrefix("/kqueuey.v1.", (_request, response) => {
          response.writeHead(200);
          response.end("raw");
        }),
        exactPath("/kqueuey.v1.never", replies("shadowed")),
      ],
    });
    const get = async (path: string): Promise<[number, string]> => {
      const response = await fetch(base + path);
      return [response.status, await response.text()];
    };
    expect(await get("/healthz?verbose=1")).toEqual([200, "fine"]);
    expect(await get("/kqueuey.v1.never")).toEqual([200, "raw"]);
    expect(await get("/healthz/")).toEqual([404, "Not found.\n"]);
  });

  test("HTTP/2 with prior knowledge reaches the same handlers on the same port", async () => {
    const { base } = await start(
      plain(async (request) => text(`${request.method} ${request.path} ${request.body.length}`)),
    );
    const session = http2.connect(base);
    const stream = session.request({ ":method": "POST", ":path": "/deep" });
    stream.end("12345");
    const chunks: Buffer[] = [];
    for await (const chunk of stream) chunks.push(chunk);
    expect(Buffer.concat(chunks).toString()).toBe("POST /deep 5");
    session.close();
  });

  test("Connect's Node adapter works as a raw route", async () => {
    const { base } = await start({
      requests: [pathPrefix("/kqueuey.v1.", connectNodeAdapter({ routes: () => undefined }))],
    });
    expect((await fetch(`${base}/kqueuey.v1.Nothing/There`, { method: "POST" })).status).toBe(404);
  });

  test("a handler that throws causes a 500 and a call to onFailure, and the listener keeps serving", async () => {
    const { base, failures } = await start(
      plain(async (request) => {
        if (request.path === "/bad") throw new Error("boom");
        return text("ok");
      }),
    );
    expect((await fetch(`${base}/bad`)).status).toBe(500);
    expect(failures).toEqual([new Error("boom")]);
    expect(await (await fetch(`${base}/good`)).text()).toBe("ok");
  });

  test("an upgrade goes to the route for its path, and an unknown path is a 404", async () => {
    const { port } = await start({
      upgrades: [
        {
          path: "/stream",
          handle: (_request, socket, head) => socket.end(`taken over ${head.toString()}`),
        },
      ],
    });
    const upgrade = (path: string): string =>
      `GET ${path} HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nfirst`;
    expect(await exchangeBytes(port, upgrade("/stream"))).toBe("taken over first");
    expect(await exchangeBytes(port, upgrade("/other"))).toContain("404 Not Found");
  });

  test.each(["h2c", "h2,h2c", "TLS/1.2"])(
    "an upgrade offer of %s is ignored and served as HTTP/1.1, however the request is fragmented",
    async (offered) => {
      const { port } = await start({
        ...plain(async (request) => text(`${request.method} ${request.body.length}.`)),
        upgrades: [{ path: "/", handle: (_request, socket) => socket.end("taken over") }],
      });
      const offer = `Connection: Upgrade, HTTP2-Settings\r\nUpgrade: ${offered}\r\nHTTP2-Settings: AAEAAEAA\r\n`;
      const requests = [
        "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nab",
        `POST / HTTP/1.1\r\nHost: a\r\n${offer}Content-Length: 4\r\n\r\nbody`,
        `GET / HTTP/1.1\r\nHost: a\r\n${offer}\r\n`,
        `GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`,
      ];
      const socket = net.connect(port, "127.0.0.1");
      let replies = "";
      const next = (): void => {
        const request = requests.shift();
        if (request === undefined) return;
        const splitAt = request.indexOf("Upgrade:");
        socket.write(request.slice(0, splitAt), () =>
          setImmediate(() => socket.write(request.slice(splitAt))),
        );
      };
      next();
      for await (const chunk of socket) {
        replies += String(chunk);
        if (replies.endsWith(".")) next();
      }
      expect(replies.match(/(?:POST|GET) \d\./g)).toEqual([
        "POST 2.",
        "POST 4.",
        "GET 0.",
        "GET 0.",
      ]);
    },
  );
});

describe("listener limits", () => {
  test.each([
    [1000, 200],
    [1001, 413],
  ])("with a limit of 1000 bytes, a body of %i bytes gets status %i", async (bytes, status) => {
    const { base } = await start(
      plain(async () => text("ok")),
      { bodyBytesMax: 1000 },
    );
    const response = await fetch(base, { method: "POST", body: "x".repeat(bytes) });
    expect(response.status).toBe(status);
  });

  test("a chunked body over the limit is rejected in the handler's own format", async () => {
    const handler: PlainHandler = {
      handle: async () => text("ok"),
      formatRejection: (_head, rejection) => ({ status: 400, headers: {}, body: rejection.reason }),
    };
    const { port } = await start({ requests: [exactPath("/", handler)] }, { bodyBytesMax: 1000 });
    const head =
      "POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n";
    const reply = await exchangeBytes(port, `${head}3e9\r\n${"x".repeat(1001)}\r\n0\r\n\r\n`);
    expect(reply).toMatch(/^HTTP\/1.1 400 [\s\S]*too-large$/);
  });

  test("a body far beyond the limit causes a disconnect", async () => {
    const { port } = await start(
      plain(async () => text("ok")),
      { bodyBytesMax: 1000 },
    );
    const head = "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n";
    const chunk = `400\r\n${"x".repeat(1024)}\r\n`;
    expect(await exchangeBytes(port, head + chunk.repeat(5))).toBe("");
  });

  test("bodies over the shared budget are rejected as busy, and the budget is released afterwards", async () => {
    const gate = deferred();
    const entered = deferred();
    const { base } = await start(
      plain(async () => {
        entered.resolve();
        await gate.promise;
        return text("ok");
      }),
      { bodyBytesInFlightMax: 1500 },
    );
    const post = (): Promise<Response> => fetch(base, { method: "POST", body: "x".repeat(1000) });
    const first = post();
    await entered.promise;
    expect((await post()).status).toBe(503);
    gate.resolve();
    expect((await first).status).toBe(200);
    expect((await post()).status).toBe(200);
  });

  test.each([
    ["header line", `GET / HTTP/1.1\r\nHost: a\r\nX-Long: ${"x".repeat(3000)}\r\n\r\n`],
    ["URL", `GET /?a=${"x".repeat(1_000_000)} HTTP/1.1\r\nHost: a\r\n\r\n`],
  ])(
    "an oversized %s gets a 431 that states the limit, however much data follows",
    async (_what, request) => {
      const { port } = await start(
        plain(async () => text("ok")),
        { headerBytesMax: 2000 },
      );
      const reply = await exchangeBytes(port, request);
      expect(reply).toMatch(/^HTTP\/1.1 431 [\s\S]*may have at most 2000 bytes in total/);
    },
  );

  test.each([
    ["nothing at all", "", ""],
    ["a partial HTTP/2 preface", "PR", ""],
    ["half a header", "GET / HTTP/1.1\r\nHo", "408"],
  ])(
    "a client that sends %s is disconnected after the header timeout",
    async (_what, bytes, status) => {
      const { port } = await start(
        plain(async () => text("ok")),
        { headersTimeoutMs: 150 },
      );
      const reply = await exchangeBytes(port, bytes);
      expect(reply).toContain(status);
    },
  );

  test("an incomplete body gets a 408 after the request timeout", async () => {
    const { port } = await start(
      plain(async () => text("ok")),
      {
        headersTimeoutMs: 100,
        requestTimeoutMs: 200,
      },
    );
    const reply = await exchangeBytes(
      port,
      "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\nabc",
    );
    expect(reply).toContain("408");
  });

  test.each([
    ["one request", 1, "keep-alive", ["200", "400"]],
    ["three pipelined requests", 3, "keep-alive", ["200", "200", "200", "400"]],
    ["the last request of a connection", 1, "close", ["200"]],
  ])(
    "garbage after %s does not suppress any response",
    async (_title, count, connection, statuses) => {
      const { port } = await start(plain(async () => text("stored")));
      const request = `POST / HTTP/1.1\r\nHost: a\r\nConnection: ${connection}\r\nContent-Length: 2\r\n\r\n{}`;
      const replies = await exchangeBytes(port, `${request.repeat(count)}\0\0 more`);
      expect(replies.match(/(?<=HTTP\/1.1 )\d+/g)).toEqual(statuses);
    },
  );

  test("random bytes cause no internal error, and the listener keeps serving", async () => {
    const { base, port, failures } = await start(plain(async () => text("ok")));
    let state = 12345;
    const garbage = (): Buffer =>
      Buffer.from(
        Array.from({ length: 400 }, () => {
          state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
          return state >>> 24;
        }),
      );
    const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    for (let round = 0; round < 30; round++) {
      const bytes = round % 2 === 0 ? garbage() : Buffer.concat([preface, garbage()]);
      await new Promise<void>((resolve) => {
        const socket = net.connect(port, "127.0.0.1", () => socket.end(bytes));
        socket.on("error", () => undefined);
        socket.on("close", () => resolve());
        socket.resume();
      });
    }
    expect(await (await fetch(base)).text()).toBe("ok");
    expect(failures).toEqual([]);
  });
});

describe("delivery tracking on HTTP/1.1", () => {
  function recordingHooks(fresh: boolean): {
    outcomes: string[];
    settled: Promise<void>;
    value: DeliveryHooks;
  } {
    const outcomes: string[] = [];
    const done = deferred();
    const record = (what: string) => () => {
      outcomes.push(what);
      done.resolve();
    };
    const value: DeliveryHooks = {
      stillFresh: () => fresh,
      stale: text("stale"),
      written: record("written"),
      undelivered: record("undelivered"),
    };
    return { outcomes, settled: done.promise, value };
  }

  test("when the client receives a response, the listener reports the outcome 'written' to the delivery hooks", async () => {
    const { outcomes, settled, value } = recordingHooks(true);
    const { base } = await start(plain(async () => ({ ...text("fresh"), deliveryHooks: value })));
    expect(await (await fetch(base)).text()).toBe("fresh");
    await settled;
    expect(outcomes).toEqual(["written"]);
  });

  test("a response whose leases have nearly expired is replaced and reported as undelivered", async () => {
    const { outcomes, value } = recordingHooks(false);
    const { base } = await start(plain(async () => ({ ...text("fresh"), deliveryHooks: value })));
    expect(await (await fetch(base)).text()).toBe("stale");
    expect(outcomes).toEqual(["undelivered"]);
  });

  test("a disconnect aborts the request's signal, and the response is reported as undelivered", async () => {
    const { outcomes, settled, value } = recordingHooks(true);
    const entered = deferred();
    const { port } = await start(
      plain(async (request) => {
        entered.resolve();
        await new Promise((resolve) =>
          request.signal.addEventListener("abort", () => resolve(undefined)),
        );
        return { ...text("late"), deliveryHooks: value };
      }),
    );
    const socket = net.connect(port, "127.0.0.1", () =>
      socket.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n"),
    );
    await entered.promise;
    socket.destroy();
    await settled;
    expect(outcomes).toEqual(["undelivered"]);
  });

  test("a response that exceeds the socket buffers is reported as undelivered if the client disconnects without reading", async () => {
    const { outcomes, settled, value } = recordingHooks(true);
    const responded = deferred();
    const { port } = await start(
      plain(async () => {
        responded.resolve();
        return { ...text("x".repeat(64 * 1_048_576)), deliveryHooks: value };
      }),
    );
    const socket = net.connect(port, "127.0.0.1", () =>
      socket.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n"),
    );
    socket.pause();
    await responded.promise;
    socket.destroy();
    await settled;
    expect(outcomes).toEqual(["undelivered"]);
  });

  test("a client that does not read its response is disconnected after the write timeout", async () => {
    const { outcomes, settled, value } = recordingHooks(true);
    const { port } = await start(
      plain(async () => ({ ...text("x".repeat(64 * 1_048_576)), deliveryHooks: value })),
      { writeTimeoutMs: 100 },
    );
    const socket = net.connect(port, "127.0.0.1", () =>
      socket.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n"),
    );
    socket.on("error", () => undefined);
    socket.pause();
    await settled;
    expect(outcomes).toEqual(["undelivered"]);
    socket.destroy();
  });
});

describe("delivery tracking on HTTP/2", () => {
  test.each([
    ["an HTTP/2 response that was sent is reported as written", "nothing", "written"],
    ["the response to a cancelled HTTP/2 stream is reported as undelivered", "call", "undelivered"],
    [
      "the response on a closed HTTP/2 connection is reported as undelivered",
      "connection",
      "undelivered",
    ],
  ])("%s", async (_title, ends, expected) => {
    const outcomes = deferredText();
    const entered = deferred();
    const { base, port, listener } = await start(
      plain(async (request) => {
        entered.resolve();
        if (ends !== "nothing") {
          await new Promise((resolve) =>
            request.signal.addEventListener("abort", () => resolve(undefined)),
          );
        }
        const deliveryHooks: DeliveryHooks = {
          stillFresh: () => true,
          stale: text("stale"),
          written: () => outcomes.resolve("written"),
          undelivered: () => outcomes.resolve("undelivered"),
        };
        return { ...text("response"), deliveryHooks };
      }),
    );
    const socket = net.connect(port, "127.0.0.1");
    const session = http2.connect(base, { createConnection: () => socket });
    const stream = session.request({ ":path": "/" });
    stream.on("error", () => undefined);
    stream.resume();
    await entered.promise;
    if (ends === "call") stream.close(http2.constants.NGHTTP2_CANCEL);
    // This is all that the operating system does when the client's process exits.
    if (ends === "connection") socket.end();
    expect(await outcomes.promise).toBe(expected);
    session.close();
    while (listener.connections > 0) await new Promise((resolve) => setImmediate(resolve));
  });
});

describe("listener shutdown", () => {
  test("shutdown completes in-flight requests with Connection: close, and closes idle and silent connections", async () => {
    const gate = deferred();
    const entered = deferred();
    const { port, base, listener } = await start(
      plain(async (request) => {
        if (request.path !== "/slow") return text("ok");
        entered.resolve();
        await gate.promise;
        return text("done");
      }),
    );
    const agent = new http.Agent({ keepAlive: true });
    await new Promise((resolve) => {
      http.get(`${base}/quick`, { agent }, (response) => response.resume().once("end", resolve));
    });
    const silent = net.connect(port, "127.0.0.1");
    silent.on("error", () => undefined);
    await new Promise((resolve) => silent.once("connect", resolve));
    const slow = exchangeBytes(port, "GET /slow HTTP/1.1\r\nHost: a\r\n\r\n");
    await entered.promise;
    const stopped = listener.stop(10_000);
    gate.resolve();
    expect(await slow).toMatch(/^HTTP\/1.1 200 OK\r\n[\s\S]*Connection: close[\s\S]*done$/);
    await stopped;
    expect(listener.connections).toBe(0);
    await expect(fetch(base)).rejects.toThrow();
    agent.destroy();
  });

  test("during shutdown a keep-alive connection closes after its last response, before the grace period ends", async () => {
    const entered = deferred();
    const proceed = deferred();
    // A raw handler, which does not send "Connection: close".
    const route = pathPrefix("/", (_request, response) => {
      entered.resolve();
      void proceed.promise.then(() => response.end("done"));
    });
    const { port, listener } = await start({ requests: [route] });
    const exchange = exchangeBytes(port, "GET / HTTP/1.1\r\nHost: a\r\n\r\n");
    await entered.promise;
    const stopped = listener.stop(60_000);
    proceed.resolve();
    await stopped;
    expect(await exchange).toContain("done");
  });

  test("connections that remain after the grace period are destroyed", async () => {
    const entered = deferred();
    const { port, listener } = await start(
      plain(async () => {
        entered.resolve();
        await new Promise(() => undefined);
        return text("never");
      }),
    );
    const hanging = exchangeBytes(port, "GET / HTTP/1.1\r\nHost: a\r\n\r\n");
    await entered.promise;
    await listener.stop(50);
    expect(await hanging).toBe("");
  });

  test("listening on an address in use fails with an error that names --client-listen", async () => {
    const { port } = await start({});
    const second = createListener(
      { ...listenerDefaults(), host: "127.0.0.1", port },
      { requests: [], upgrades: [] },
    );
    await expect(second.listen()).rejects.toMatchObject({
      code: "CONFIG_INVALID",
      message: expect.stringMatching(`127.0.0.1:${port} is already in use.*--client-listen`),
    });
  });
});

test("a 503 response closes its connection, so that the retry can reach another node", async () => {
  const { port } = await start(plain(async () => ({ ...text("unavailable"), status: 503 })));
  expect(await exchangeBytes(port, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")).toContain(": close");
});
