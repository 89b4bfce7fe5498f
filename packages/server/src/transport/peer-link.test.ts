/** Tests in virtual time how often a link looks up a peer whose name does not resolve. */
import dns from "node:dns";
import { type LookupFunction, Socket } from "node:net";
import { nodeId } from "@kqueuey/base";
import { expect, onTestFinished, test, vi } from "vitest";
import { PeerLink } from "./peer-link.ts";
import { plainSockets } from "./peer-sockets.ts";

const lookup = vi.fn<LookupFunction>();

async function countLookups(durationMs: number): Promise<number> {
  lookup.mockClear();
  await vi.advanceTimersByTimeAsync(durationMs);
  return lookup.mock.calls.length;
}

function dialMissingPeer(host: string, isPeerConnected: () => boolean): void {
  const original = dns.lookup;
  Object.assign(dns, { lookup });
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  lookup.mockImplementation((_name, _options, done) => done(new Error("ENOTFOUND"), ""));
  const link = new PeerLink({
    buffers: undefined,
    to: nodeId(2),
    channel: "main",
    host,
    port: 1,
    sockets: {
      ...plainSockets,
      dial: (target) => {
        const socket = new Socket();
        target.lookup(target.host, {}, () => socket.destroy());
        return socket;
      },
    },
    promptBytesMax: 1,
    deferrableBytesMax: 1,
    isPeerConnected,
    hello: vi.fn(),
    onUp: vi.fn(),
    onDown: vi.fn(),
    onRejected: vi.fn(),
  });
  onTestFinished(() => {
    link.close();
    dns.lookup = original;
    vi.useRealTimers();
  });
  link.open();
}

test("a missing peer that is not a pod is looked up within every founding check", async () => {
  dialMissingPeer("node1.invalid", () => false);
  for (let check = 0; check < 40; check++) expect(await countLookups(750)).toBeGreaterThan(0);
});

test("lookups of a missing pod back off until it connects or its name resolves", async () => {
  const isPeerConnected = vi.fn(() => false);
  dialMissingPeer("orders-1.orders-nodes.invalid", isPeerConnected);
  expect(await countLookups(20_000)).toBeLessThan(20);
  expect(await countLookups(40_000)).toBeOneOf([9, 10]);

  isPeerConnected.mockReturnValue(true);
  expect(await countLookups(3_000)).toBeGreaterThanOrEqual(10);

  isPeerConnected.mockReturnValue(false);
  lookup.mockImplementation((_name, _options, done) => done(null, "127.0.0.1", 4));
  expect(await countLookups(8_000)).toBeGreaterThanOrEqual(10);
});
