/** Tests the deduplication of peer connection events in the log output. */
import { expect, test } from "vitest";
import type { Logger } from "./log.ts";
import { PeerLog } from "./peer-log.ts";

function logOf(): { readonly peers: PeerLog; readonly lines: string[] } {
  const lines: string[] = [];
  const write = (event: string, fields = {}): void => {
    lines.push(`${event} ${Object.values(fields).join(" ")}`.trim());
  };
  const logger: Logger = {
    error: write,
    warn: write,
    info: write,
    debug: write,
    child: () => logger,
  };
  return { peers: new PeerLog(logger, (peer) => (peer === 2 ? "b:9325" : undefined)), lines };
}

test("each change of a peer's state is logged once, however many connections it had", () => {
  const { peers, lines } = logOf();
  peers.up(2);
  peers.down(2);
  peers.down(2);
  peers.up(2);
  peers.silent(2);
  peers.down(2);
  expect(lines).toEqual([
    "peer.up 2 b:9325",
    "peer.down 2 b:9325",
    "peer.up 2 b:9325",
    "peer.silent 2 b:9325",
  ]);
});

test("a repeated rejection is logged once, until its details change or the peer connects", () => {
  const { peers, lines } = logOf();
  const rejection = { peer: 2, verdict: "wrong-node", by: "them", found: 3, meant: 2 } as const;
  for (let i = 0; i < 5; i++) peers.rejected(rejection);
  peers.rejected({ ...rejection, found: 4 });
  peers.up(2);
  peers.rejected(rejection);
  const advice =
    "but this node expects node 2 there: correct --peers, or the --node-id of one of them";
  expect(lines).toEqual([
    `peer.refused 2 b:9325 wrong-node them 3 b:9325 belongs to node 3, ${advice}`,
    `peer.refused 2 b:9325 wrong-node them 4 b:9325 belongs to node 4, ${advice}`,
    "peer.up 2 b:9325",
    `peer.refused 2 b:9325 wrong-node them 3 b:9325 belongs to node 3, ${advice}`,
  ]);
});

test("an address that alternates between wrong nodes is logged once per node", () => {
  const { peers, lines } = logOf();
  for (let i = 0; i < 100; i++) {
    peers.rejected({ peer: 2, verdict: "wrong-node", by: "them", found: 3 + (i % 2), meant: 2 });
  }
  expect(lines).toHaveLength(2);
});
