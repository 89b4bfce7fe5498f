/** Tests two ends of a link, between which the test passes, drops and reorders the frames. */
import { groupId, logIndex, must, nodeId, Prng, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { controlFrame, raftFrame } from "../wire/frame.ts";
import { decodeLinkFrame, encodeLinkFrame, type LinkMessage } from "../wire/link-message.ts";
import { encodeRaftMessage } from "../wire/raft-message.ts";
import { type Chunks, lengthOf } from "./chunks.ts";
import { CongestionWindow } from "./congestion-window.ts";
import { UNUSED_MS_MAX } from "./link-receiver.ts";
import { PeerLinks } from "./peer-links.ts";

const PEER = nodeId(2);
const GROUP = groupId(1);

function join(chunks: Chunks): Uint8Array {
  return Uint8Array.from(chunks.flatMap((chunk) => [...chunk]));
}

function bytesOf(length: number, step = 1): Uint8Array {
  return Uint8Array.from({ length }, (_, at) => (at * step) % 251);
}

function appendOf(data: Uint8Array): Chunks {
  const message = encodeRaftMessage({
    kind: "append-request",
    from: nodeId(1),
    to: PEER,
    term: term(1),
    prevIndex: logIndex(4),
    prevTerm: term(1),
    commit: logIndex(0),
    entries: [{ index: logIndex(5), term: term(1), kind: "commands", data }],
  });
  return raftFrame([{ group: GROUP, clusterTime: undefined, estimatedTime: undefined, message }]);
}

function createEnd(isConnected = true) {
  const sent: Uint8Array[] = [];
  const delivered: Uint8Array[] = [];
  const clock = { nowMs: 0 };
  const links = new PeerLinks({
    ports: {
      net: { send: (_to, _channel, frame) => sent.push(join(frame)) > 0 },
      random: new Prng(1),
      fragmentBytesMin: 100,
    },
    isConnected: () => isConnected,
    deliver: (_from, _channel, frame) => delivered.push(frame),
    nowMs: () => clock.nowMs,
    wallMs: () => 0,
  });
  const receive = (frames: Uint8Array[]): void => {
    for (const frame of frames.splice(0)) links.onFrame(PEER, "main", frame);
    links.run(0);
  };
  return { links, sent, delivered, receive, clock };
}

function exchange(one: ReturnType<typeof createEnd>, other: ReturnType<typeof createEnd>): void {
  while (one.sent.length > 0) {
    other.receive(one.sent);
    one.receive(other.sent);
  }
}

function stage(links: PeerLinks, command: Uint8Array): void {
  const { staged } = must(links.linkTo(PEER), "a link");
  staged.submitted(must(staged.add(GROUP, command), "room"), { indexMin: 5, atMs: 0 });
}

describe("PeerLinks", () => {
  test("a peer that has not reported its features gets large frames unchanged", () => {
    const { links, sent } = createEnd(false);
    const frame = appendOf(bytesOf(2_000));
    links.send(PEER, "main", frame);
    expect(sent).toEqual([join(frame)]);
  });

  test("a small frame overtakes a large append, but a small append of the same group does not", () => {
    const [one, other] = [createEnd(), createEnd()];
    const [large, small] = [appendOf(bytesOf(2_000)), appendOf(bytesOf(1))];
    const cancel = controlFrame({ kind: "cancel", serial: 1 });
    for (const frame of [large, small, cancel]) one.links.send(PEER, "main", frame);
    exchange(one, other);
    expect(other.delivered).toEqual([cancel, large, small].map(join));
  });

  test("duplicated and reordered fragments yield the frame once", () => {
    const [one, other] = [createEnd(), createEnd()];
    const frame = appendOf(bytesOf(500));
    one.links.send(PEER, "main", frame);
    other.receive(one.sent.toReversed().flatMap((each) => [each, each]));
    expect(other.delivered).toEqual([join(frame)]);
  });

  test("a node needs ticks while a large frame is arriving, and only briefly afterwards", () => {
    const [one, other] = [createEnd(), createEnd()];
    one.links.send(PEER, "main", appendOf(bytesOf(2_000)));
    other.receive(one.sent);
    other.clock.nowMs = 400;
    expect([one.links.hasTransfers, other.links.hasTransfers]).toEqual([true, true]);
    one.receive(other.sent);
    exchange(one, other);
    expect(other.delivered).toHaveLength(1);
    expect(other.links.hasTransfers).toBe(true);
    other.clock.nowMs = 500;
    expect([one.links.hasTransfers, other.links.hasTransfers]).toEqual([false, false]);
  });

  test("a frame that one peer completes does not end the ticks for another peer's frame", () => {
    const [slow, fast, receiver] = [createEnd(), createEnd(), createEnd()];
    slow.links.send(PEER, "main", appendOf(bytesOf(2_000)));
    fast.links.send(PEER, "main", appendOf(bytesOf(200)));
    receiver.receive(slow.sent);
    for (const frame of fast.sent) receiver.links.onFrame(nodeId(3), "main", frame);
    receiver.clock.nowMs = 400;
    expect(receiver.delivered).toHaveLength(1);
    expect(receiver.links.hasTransfers).toBe(true);
  });

  test("a link whose whole window was lost resumes, and never delivers the incomplete frame", () => {
    const [one, other] = [createEnd(), createEnd()];
    const next = appendOf(bytesOf(500));
    for (const frame of [appendOf(bytesOf(2_000)), next]) one.links.send(PEER, "main", frame);
    one.sent.length = 0;
    one.links.run(500);
    exchange(one, other);
    expect(other.delivered).toEqual([join(next)]);
  });

  test("an append waits for its staged commands, and is restored exactly", () => {
    const [one, other] = [createEnd(), createEnd()];
    const commands = [bytesOf(2_000, 3), bytesOf(300, 5)];
    for (const command of commands) stage(one.links, command);
    const frame = appendOf(join(commands.flatMap((command) => [command, bytesOf(70)])));
    one.links.send(PEER, "main", frame);
    exchange(one, other);
    expect(other.delivered).toEqual([join(frame)]);
    expect(one.links.linkTo(PEER)?.sender.window.sentBytes).toBeLessThan(lengthOf(frame) + 100);
  });

  test("an append whose staged command has expired is dropped, and its repetition is complete", () => {
    const [one, other] = [createEnd(), createEnd()];
    stage(one.links, bytesOf(500));
    exchange(one, other);
    other.links.run(UNUSED_MS_MAX + 1);
    const frame = appendOf(bytesOf(500));
    for (const expected of [[], [join(frame)]]) {
      one.links.send(PEER, "main", frame);
      exchange(one, other);
      expect(other.delivered).toEqual(expected);
    }
  });

  test("truncated, oversized and misplaced fragments are ignored", () => {
    const { receive, delivered } = createEnd();
    const fragment = { kind: "fragment", id: 1, destination: "main", bytes: bytesOf(2) } as const;
    receive([
      Uint8Array.of(66, 1),
      encodeLinkFrame({ length: 2 ** 32 - 1, offset: 0, ...fragment }),
      encodeLinkFrame({ length: 2, offset: 1, ...fragment }),
    ]);
    expect(delivered).toEqual([]);
  });
});

describe("CongestionWindow", () => {
  test.each([
    { own: 0, peer: 0, isFast: false },
    { own: 400, peer: 0, isFast: true },
    { own: 0, peer: 400, isFast: true },
  ])(
    "a late probe ends a link's fast state only if no process stalled: %j",
    ({ own, peer, isFast }) => {
      const window = new CongestionWindow(8_192);
      window.sent(1_000_000, 1, 0);
      window.echoed({ id: 1, arrivedMs: 1, stallMs: 0 }, 2, 0);
      window.sent(1_000_000, 2, 10);
      window.recordStall(own, 20 + own);
      window.echoed({ id: 2, arrivedMs: 430, stallMs: peer }, 431, 0);
      expect(window.isFast).toBe(isFast);
    },
  );

  test("a busy peer that confirms everything late but at once does not make a fast link count as slow", () => {
    const window = new CongestionWindow(8_192);
    let id = 0;
    for (let round = 0; round < 12 && !window.isFast; round++) {
      const sentMs = 50 * round;
      while (window.isOpen) window.sent(window.fragmentBytes, ++id, sentMs);
      const arrivedMs = sentMs + (round === 0 ? 1 : 50);
      window.echoed({ id, arrivedMs, stallMs: 0 }, arrivedMs, 0);
    }
    expect(window.isFast).toBe(true);
  });
});

describe("link frames", () => {
  const id = [7, 0, 0, 0, 0, 0, 0, 0];
  const bytes = Uint8Array.of(9);
  test.each<[LinkMessage, number[]]>([
    [
      { kind: "fragment", id: 7, destination: "staged", length: 3, offset: 1, bytes },
      [1, ...id, 2, 3, 0, 0, 0, 1, 0, 0, 0, 9],
    ],
    [{ kind: "probe", id: 7 }, [2, ...id]],
    [
      { kind: "echo", id: 7, arrivedMs: 5, stallMs: 6 },
      [3, ...id, 5, 0, 0, 0, 0, 0, 0, 0, 6, 0, 0, 0],
    ],
    [{ kind: "spliced", splices: [{ offset: 1, id: 7 }], bytes }, [4, 1, 0, 1, 0, 0, 0, ...id, 9]],
    [{ kind: "discard", id: 7 }, [5, ...id]],
  ])("the layout of %j does not change", (message, layout) => {
    const frame = Uint8Array.of(66, ...layout);
    expect(encodeLinkFrame(message)).toEqual(frame);
    expect(decodeLinkFrame(frame)).toEqual(message);
  });
});
