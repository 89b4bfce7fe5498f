/** Runs the planner through random changes of a model cluster, and checks each step and the final layout. */
import { groupId, incarnation, must, type NodeId, nodeId } from "@kqueuey/base";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { DEAD, DOWN, PlacementModel, STALLED, type Step, UP } from "../../test/placement-model.ts";
import {
  acceptsReplicas,
  isSettled,
  isUp,
  isVoter,
  type NodeView,
} from "../layout/cluster-view.ts";
import { decodeLayout, decodePlacement, encodeLayout, encodePlacement } from "../layout/layout.ts";
import { groupSize } from "./load.ts";

type ClusterEvent = (model: PlacementModel) => void;

const NODE_CHANGES: readonly Partial<NodeView>[] = [
  UP,
  UP,
  DOWN,
  STALLED,
  DEAD,
  { isFull: true },
  { isFull: false },
  { isDrained: true },
  { isLeaving: true },
];

const zone = fc.constantFrom("a", "b", "c", "d");
const zones = fc.string({ unit: zone, minLength: 1, maxLength: 9 });
const replicas = fc.constantFrom(3, 3, 4, 5);
const queues = fc.array(fc.constantFrom(0, 0, 1, 8, 100));
const event = fc.oneof(
  queues.map(
    (counts): ClusterEvent =>
      (model) =>
        model.setQueues(counts),
  ),
  fc.tuple(fc.nat(), fc.constantFrom(...NODE_CHANGES)).map(
    ([at, changes]): ClusterEvent =>
      (model) =>
        model.set((at % model.nodes.size) + 1, changes),
  ),
  zone.map(
    (name): ClusterEvent =>
      (model) =>
        model.add(name),
  ),
  replicas.map(
    (count): ClusterEvent =>
      (model) => {
        model.layout = { ...model.layout, replicas: count };
      },
  ),
);
/** Each event is followed by a few rounds of work, so that the next one often interrupts a move. */
const history = fc.array(fc.tuple(event, fc.nat(12)), { maxLength: 18 });

function replay(model: PlacementModel, events: readonly [ClusterEvent, number][]): void {
  model.converge();
  for (const [happen, rounds] of events) {
    happen(model);
    for (let round = 0; round < rounds; round++) {
      model.plan();
      model.progress();
    }
  }
}

function checkMove(model: PlacementModel, step: Step): void {
  if (step.kind !== "move") return;
  const { layout, view } = model;
  const { nodes } = model.placement(step.group);
  if (step.to === undefined) {
    expect(nodes.length).toBeGreaterThan(groupSize(layout, view));
    return;
  }
  const { to } = step;
  const target = must(model.nodes.get(to), "the target");
  expect(isUp(target) && !target.isLeaving).toBe(true);
  if (isVoter(view.groups.get(step.group)?.membership, to)) return;
  expect(acceptsReplicas(target)).toBe(true);
  const copies = layout.groups.filter(({ id, nodes: all, state }) => {
    const group = view.groups.get(id);
    return state === "active" && group && all.includes(to) && !isVoter(group.membership, to);
  });
  expect(copies).toEqual([]);
}

/** Expects that no exchange of one of `nodes` for another node would spread them better. */
function expectSpread(model: PlacementModel, nodes: readonly number[]): void {
  const zoneOf = (node: number): string | undefined => model.nodes.get(nodeId(node))?.zone;
  const inZoneOf = (node: number): number => nodes.filter((n) => zoneOf(n) === zoneOf(node)).length;
  const most = Math.max(...nodes.map(inZoneOf));
  for (const { id, isLeaving } of model.nodes.values()) {
    if (!isLeaving && !nodes.includes(id)) expect(inZoneOf(id)).toBeGreaterThanOrEqual(most - 1);
  }
}

/** Brings every node back. Nodes that are being removed keep leaving, except for the first. */
function heal(model: PlacementModel): void {
  for (const id of model.nodes.keys()) model.set(id, { ...UP, isFull: false, isDrained: false });
  model.set(1, { isLeaving: false });
  model.converge();
}

function spread(counts: readonly number[], model: PlacementModel): number {
  const staying = counts.filter((_, at) => model.nodes.get(nodeId(at + 1))?.isLeaving === false);
  return Math.max(...staying) - Math.min(...staying);
}

describe("the planner", () => {
  test("no step lowers a group's fault tolerance or copies onto a busy, full or unreachable node", () => {
    const property = fc.property(zones, replicas, history, (letters, count, events) => {
      const model = new PlacementModel(letters, count);
      model.onStep = (step) => checkMove(model, step);
      model.onChange = ({ nodes }, before, after) => {
        const whenHealthy = Math.floor((nodes.length - 1) / 2);
        const least = Math.min(model.spareVoters(before), whenHealthy);
        expect(model.spareVoters(after)).toBeGreaterThanOrEqual(least);
      };
      replay(model, events);
      model.converge();
    });
    fc.assert(property, { numRuns: 60 });
  });

  test("a healed cluster converges to complete groups that are spread over the zones", () => {
    const property = fc.property(zones, replicas, history, (letters, count, events) => {
      const model = new PlacementModel(letters, count);
      replay(model, events);
      heal(model);
      const staying = [...model.nodes.values()].filter(({ isLeaving }) => !isLeaving);
      const isStaying = (node: number): boolean => staying.some(({ id }) => id === node);
      expect(model.layout.groups.length).toBeGreaterThanOrEqual(staying.length);
      for (const placement of model.layout.groups) {
        expect(isSettled(model.view, placement)).toBe(true);
        expect(new Set(placement.nodes).size).toBe(Math.min(model.layout.replicas, staying.length));
        expect(placement.nodes.every(isStaying)).toBe(true);
        expectSpread(model, placement.nodes);
      }
      expect(model.voters.length).toBe(Math.min(5, staying.length));
      expect(model.voters.every(isStaying)).toBe(true);
      expectSpread(model, model.voters);
    });
    fc.assert(property, { numRuns: 60 });
  });

  test("in one zone, the nodes' numbers of replicas and of leaders differ by at most one", () => {
    const property = fc.property(zones, replicas, history, (letters, count, events) => {
      const model = new PlacementModel(letters, count);
      replay(model, events);
      for (const id of model.nodes.keys()) model.set(id, { zone: "a" });
      heal(model);
      expect(spread(model.counts(), model)).toBeLessThanOrEqual(1);
      expect(spread(model.counts(1), model)).toBeLessThanOrEqual(1);
    });
    fc.assert(property, { numRuns: 30 });
  });

  test("nodes that go down briefly and come back cause no step", () => {
    const outages = fc.array(fc.tuple(fc.nat(), fc.boolean()), { maxLength: 10 });
    const property = fc.property(zones, history, outages, (letters, events, flaps) => {
      const model = new PlacementModel(letters);
      replay(model, events);
      heal(model);
      for (const [at, isDown] of flaps) {
        model.set((at % model.nodes.size) + 1, isDown ? DOWN : UP);
        expect(model.converge()).toEqual([]);
      }
    });
    fc.assert(property, { numRuns: 30 });
  });

  test("queues that come and go cause no step, and neither does an earlier release that counts no queues", () => {
    const property = fc.property(zones, history, fc.array(queues), (letters, events, changes) => {
      const model = new PlacementModel(letters);
      replay(model, events);
      heal(model);
      for (const counts of [...changes, []]) {
        model.setQueues(counts);
        expect(model.converge()).toEqual([]);
      }
    });
    fc.assert(property, { numRuns: 20 });
  });

  test("a growing cluster converges even if its queues change before every step", () => {
    const property = fc.property(zones, zones, fc.infiniteStream(queues), (old, added, changes) => {
      const model = new PlacementModel(old);
      model.converge();
      model.onStep = () => model.setQueues(changes.next().value);
      for (const name of added) model.add(name);
      model.converge();
      for (const { nodes } of model.layout.groups) expectSpread(model, nodes);
    });
    fc.assert(property, { numRuns: 15 });
  });

  test("after three nodes have grown to six at any pace, each stores 8 or 16 of their 24 queues", () => {
    const layouts = fc.constantFrom("aaaaaa", "abcabc", "abccba", "abcdef");
    const property = fc.property(layouts, fc.nat(24), fc.nat(24), (letters, ...pauses) => {
      const model = new PlacementModel(letters.slice(0, 3));
      model.converge();
      model.setQueues([8, 8, 8]);
      replay(
        model,
        [...letters.slice(3)].map((name, at) => [() => model.add(name), pauses[at] ?? 0]),
      );
      model.converge();
      expect(new Set(model.queueCounts())).toEqual(new Set([8, 16]));
      expect(Math.max(...model.queueCounts(1))).toBe(8);
    });
    fc.assert(property, { numRuns: 30 });
  });
});

describe("the layout's format", () => {
  const node = fc.integer({ min: 1, max: 0xffff }).map((id): NodeId => nodeId(id));
  const u32 = fc.integer({ min: 1, max: 0xffff_ffff });
  const placement = fc.record({
    id: fc.integer({ min: 1, max: 0xffff }).map(groupId),
    epoch: u32,
    state: fc.constantFrom("founding" as const, "active" as const),
    founder: fc.record({ node, boot: fc.maxSafeNat() }),
    nodes: fc.array(node, { maxLength: 7 }),
    leaving: fc.array(node, { maxLength: 3 }),
    lastIncarnation: u32.map(incarnation),
  });
  const layout = fc.record({
    version: u32,
    replicas: fc.nat(63),
    isStopped: fc.boolean(),
    nextGroup: fc.nat(0xffff),
    groups: fc.array(placement, { maxLength: 4 }),
  });

  test("a layout and its placements survive encoding", () => {
    fc.assert(
      fc.property(layout, (value) => {
        expect(decodeLayout(encodeLayout(value))).toEqual(value);
        for (const each of value.groups)
          expect(decodePlacement(encodePlacement(each))).toEqual(each);
      }),
    );
  });

  test("a truncated layout is rejected, and no corrupt byte makes a decoder throw", () => {
    fc.assert(
      fc.property(layout, fc.nat(), fc.nat(255), (value, position, byte) => {
        const { version, bytes } = encodeLayout(value);
        const at = position % bytes.length;
        expect(decodeLayout({ version, bytes: bytes.slice(0, at) })).toBeUndefined();
        bytes[at] = byte;
        expect(() => decodeLayout({ version, bytes })).not.toThrow();
        expect(() => decodePlacement({ version, bytes })).not.toThrow();
      }),
    );
  });
});
