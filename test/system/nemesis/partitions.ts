/** Computes which link directions to cut for each partition shape. */
import type { Direction } from "../lab/links.ts";
import type { PartitionShape } from "./fault.ts";

/** Returns the directions to cut. `leader` is the current leader among `ids`. */
export function cutsOf(
  shape: PartitionShape,
  ids: readonly number[],
  leader: number,
): readonly Direction[] {
  const others = ids.filter((id) => id !== leader);
  const [follower = leader] = others;
  switch (shape) {
    case "isolated-leader":
      return between([leader], others);
    case "isolated-follower":
      return between([follower], without(ids, [follower]));
    case "halves": {
      const minority = [leader, ...others.slice(0, Math.ceil(ids.length / 2) - 2)];
      return between(minority, without(ids, minority));
    }
    case "deaf-leader":
      return oneWay(others, [leader]);
    case "mute-leader":
      return oneWay([leader], others);
    case "deaf-follower":
      return oneWay(without(ids, [follower]), [follower]);
    case "bridge": {
      // The first follower is the bridge. The leader's side and the other side reach each other only through it.
      const rest = others.slice(1);
      const half = Math.ceil(rest.length / 2);
      return between([leader, ...rest.slice(half)], rest.slice(0, half));
    }
  }
}

/** Returns all directions to and from one node. */
export function linksOf(id: number, ids: readonly number[]): readonly Direction[] {
  return between([id], without(ids, [id]));
}

function between(some: readonly number[], others: readonly number[]): Direction[] {
  return [...oneWay(some, others), ...oneWay(others, some)];
}

function oneWay(from: readonly number[], to: readonly number[]): Direction[] {
  return from.flatMap((one) => to.map((other) => ({ from: one, to: other })));
}

function without(ids: readonly number[], left: readonly number[]): number[] {
  return ids.filter((id) => !left.includes(id));
}
