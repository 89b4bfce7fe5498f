/** Tests the buffer for large responses to peers under backpressure. */
import { type NodeId, nodeId } from "@kqueuey/base";
import { beforeEach, describe, expect, test } from "vitest";
import { LateAnswers } from "./late-answers.ts";

const MIB = new Uint8Array(1_048_576);
const [two, three] = [nodeId(2), nodeId(3)];

describe("answers that wait for room on their connection", () => {
  let late = new LateAnswers();
  /** The fate of each response, by key. */
  let ends: string[] = [];
  beforeEach(() => {
    late = new LateAnswers();
    ends = [];
  });

  /** Adds a response of `size` MiB plus `bytes`. */
  const add = (key: string, peer: NodeId, size = 1, bytes = 0): boolean =>
    late.add(key, {
      peer,
      serial: 1,
      frame: [...Array.from({ length: size }, () => MIB), new Uint8Array(bytes)],
      sent: () => ends.push(`${key} sent`),
      lost: () => ends.push(`${key} lost`),
    });
  /** Lets each connection accept the given number of responses, and returns the peers of all send attempts. */
  const run = (room: Map<NodeId, number>): NodeId[] => {
    const tried: NodeId[] = [];
    late.run(({ peer }) => {
      tried.push(peer);
      const left = room.get(peer) ?? 0;
      room.set(peer, left - 1);
      return left > 0;
    });
    return tried;
  };

  test("go out in their order, and one that is full holds up its own alone", () => {
    for (const key of ["a", "b", "c"]) add(key, two);
    for (const key of ["d", "e"]) add(key, three);
    expect(
      run(
        new Map([
          [two, 1],
          [three, 9],
        ]),
      ),
    ).toEqual([two, two, three, three]);
    expect(ends).toEqual(["a sent", "d sent", "e sent"]);
    expect(run(new Map([[two, 9]]))).toEqual([two, two]);
    expect(ends.slice(3)).toEqual(["b sent", "c sent"]);
    expect(run(new Map([[two, 9]]))).toEqual([]);
  });

  test("take 64 MiB together, and are refused past it", () => {
    expect(add("a", two, 40)).toBe(true);
    expect(add("b", three, 25)).toBe(false);
    expect(add("c", three, 24)).toBe(true);
    expect(add("d", three, 0, 1)).toBe(false);
    late.lose("a");
    expect(add("e", two, 41)).toBe(false);
    expect(add("f", two, 40)).toBe(true);
    run(
      new Map([
        [two, 9],
        [three, 9],
      ]),
    );
    expect(ends).toEqual(["a lost", "c sent", "f sent"]);
    expect(add("g", two, 64)).toBe(true);
  });

  test("give their place to the next to the same request, which may be asked again meanwhile", () => {
    add("a", two, 40);
    expect(add("a", two, 50)).toBe(true);
    expect(ends).toEqual(["a lost"]);
    run(new Map([[two, 9]]));
    expect(ends).toEqual(["a lost", "a sent"]);
    expect(add("b", two, 64)).toBe(true);
  });

  test("are lost once, one by one or with their peer", () => {
    add("a", two);
    add("b", three);
    add("c", two);
    late.lose("b");
    late.lose("b");
    add("d", three);
    late.loseAllOf(two);
    expect(ends).toEqual(["b lost", "a lost", "c lost"]);
    expect(run(new Map())).toEqual([three]);
  });
});
