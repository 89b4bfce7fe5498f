/** Tests the buffer for large responses to peers under backpressure. */
import { type NodeId, nodeId } from "@kqueuey/base";
import { beforeEach, describe, expect, test } from "vitest";
import { ResponseBacklog } from "./response-backlog.ts";

const MIB = new Uint8Array(1_048_576);
const [two, three] = [nodeId(2), nodeId(3)];

describe("ResponseBacklog", () => {
  let backlog = new ResponseBacklog();
  /** The fate of each response, by key. */
  let outcomes: string[] = [];
  beforeEach(() => {
    backlog = new ResponseBacklog();
    outcomes = [];
  });

  /** Adds a response of `size` MiB plus `bytes`. */
  const add = (key: string, peer: NodeId, size = 1, bytes = 0): boolean =>
    backlog.add(key, {
      peer,
      serial: 1,
      frame: [...Array.from({ length: size }, () => MIB), new Uint8Array(bytes)],
      sent: () => outcomes.push(`${key} sent`),
      lost: () => outcomes.push(`${key} lost`),
    });
  /** Lets each connection accept the given number of responses, and returns the peers of all send attempts. */
  const run = (capacity: Map<NodeId, number>): NodeId[] => {
    const tried: NodeId[] = [];
    backlog.run(({ peer }) => {
      tried.push(peer);
      const left = capacity.get(peer) ?? 0;
      capacity.set(peer, left - 1);
      return left > 0;
    });
    return tried;
  };

  test("responses are sent in order, and a full connection blocks only its own responses", () => {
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
    expect(outcomes).toEqual(["a sent", "d sent", "e sent"]);
    expect(run(new Map([[two, 9]]))).toEqual([two, two]);
    expect(outcomes.slice(3)).toEqual(["b sent", "c sent"]);
    expect(run(new Map([[two, 9]]))).toEqual([]);
  });

  test("the backlog holds 64 MiB in total and rejects responses beyond that", () => {
    expect(add("a", two, 40)).toBe(true);
    expect(add("b", three, 25)).toBe(false);
    expect(add("c", three, 24)).toBe(true);
    expect(add("d", three, 0, 1)).toBe(false);
    backlog.drop("a");
    expect(add("e", two, 41)).toBe(false);
    expect(add("f", two, 40)).toBe(true);
    run(
      new Map([
        [two, 9],
        [three, 9],
      ]),
    );
    expect(outcomes).toEqual(["a lost", "c sent", "f sent"]);
    expect(add("g", two, 64)).toBe(true);
  });

  test("a response to a retried request replaces the earlier response", () => {
    add("a", two, 40);
    expect(add("a", two, 50)).toBe(true);
    expect(outcomes).toEqual(["a lost"]);
    run(new Map([[two, 9]]));
    expect(outcomes).toEqual(["a lost", "a sent"]);
    expect(add("b", two, 64)).toBe(true);
  });

  test("a dropped response is reported as lost once, whether it was cancelled or its peer disconnected", () => {
    add("a", two);
    add("b", three);
    add("c", two);
    backlog.drop("b");
    backlog.drop("b");
    add("d", three);
    backlog.dropAllFor(two);
    expect(outcomes).toEqual(["b lost", "a lost", "c lost"]);
    expect(run(new Map())).toEqual([three]);
  });
});
