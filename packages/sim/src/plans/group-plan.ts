/**
 * Generates the plans of runs with data groups (`npm run sim -- --groups`). Such a plan starts from the ordinary plan
 * of its seed, and adds zones, more nodes and the faults that concern groups. It draws these from its own random
 * streams, so the ordinary plans do not depend on this file.
 */
import type { Prng } from "@kqueuey/base";
import { drawFaults } from "../faults/draw.ts";
import { drawCompoundFaults } from "../faults/draw-compound.ts";
import type { Fault } from "../faults/fault.ts";
import { drawClock, drawMinority, type GroupsPlan, type Plan } from "../plan.ts";
import { stream } from "../random-streams.ts";
import type { WorkloadPlan } from "../workload/plan.ts";

/** Small clusters are more frequent, because the cost of a run grows with the square of the number of nodes. */
const NODE_COUNTS = [3, 3, 3, 4, 4, 4, 4, 5, 5, 6, 7, 9];
const NODES_MAX = 9;
/** How long a node may be silent before it loses its replicas. The short times turn crashes into moves. */
const DEAD_AFTER_MS = [1_000, 2_500, 600_000];

/** Converts an ordinary plan into a plan with data groups. By default, the seed chooses the number of nodes. */
export function withDataGroups(plan: Plan, faultyMs: number, nodeCount?: number): Plan {
  const { seed } = plan;
  const random = stream(seed, "groups");
  const nodes = nodeCount ?? random.pick(NODE_COUNTS);
  const groups: GroupsPlan = {
    zones: random.pick([0, 2, 3, 3]),
    deadAfterMs: random.pick(DEAD_AFTER_MS),
    handOverAfterMs: random.pick([500, 3_000, 30_000]),
  };
  const size = { nodes, faultyMs };
  // The planner chooses the voters of every group, so the operator does not demote or promote nodes.
  const ordinary = drawFaults(stream(seed, "strikes"), size).filter(
    ({ kind }) => kind !== "membership",
  );
  const own = drawGroupFaults(stream(seed, "group faults"), size, groups);
  const aimed = drawAimedFaults(stream(seed, "aimed faults"), size, own);
  const faults = [...ordinary, ...own, ...aimed].sort((a, b) => a.atMs - b.atMs);
  const compound = drawCompoundFaults(seed, size, faults);
  // The planner may avoid a disk that was full for as long as it waits for a dead node, and no run lasts ten minutes.
  const hasFullDisks = compound.faults.some(({ kind }) => kind.startsWith("full-disk"));
  const workload = withWorkFor(aimed, plan.workload);
  const pauses = stream(seed, "queue pauses");
  return {
    ...plan,
    nodes,
    groups: hasFullDisks ? { ...groups, deadAfterMs: Math.min(groups.deadAfterMs, 2_500) } : groups,
    clocks: Array.from({ length: nodes }, () => drawClock(random)),
    lastingMinority: drawMinority(random, nodes),
    ...compound,
    workload: {
      ...workload,
      administrators: Math.max(1, workload.administrators),
      ...(pauses.chance(1, 3) && { queuePauseMs: pauses.pick([50, 400, 1_500]) }),
    },
  };
}

function drawGroupFaults(
  random: Prng,
  { nodes, faultyMs }: Pick<Plan, "nodes" | "faultyMs">,
  { deadAfterMs }: GroupsPlan,
): Fault[] {
  const faults: Fault[] = [];
  const drawTime = (): number => random.between(1, faultyMs - 1);
  const times = (oneIn: number, most: number): number[] =>
    Array.from({ length: random.chance(1, oneIn) ? random.between(1, most) : 0 }, drawTime);
  const drawVictim = (): number => random.between(1, nodes);
  for (const atMs of times(2, 5)) {
    const group = random.chance(1, 3) ? 0 : random.between(1, NODES_MAX);
    const side = random.pick(["leader", "leader", "follower", "all"] as const);
    const durationMs = random.between(100, random.pick([1_500, 4_000]));
    faults.push({ kind: "cut-group", atMs, group, side, durationMs });
  }
  for (const atMs of times(2, 2).slice(0, NODES_MAX - nodes)) {
    faults.push({ kind: "join", atMs });
    if (random.chance(1, 2)) faults.push(drawFounderCrash(random, atMs, faultyMs));
  }
  for (const atMs of times(3, 2)) {
    faults.push({ kind: "leave", atMs, victim: drawVictim(), isDead: random.chance(1, 2) });
  }
  for (const atMs of deadAfterMs < faultyMs ? times(2, 1) : []) {
    const durationMs = deadAfterMs + random.between(200, 2_000);
    faults.push({ kind: "crash", atMs, victim: drawVictim(), power: true, effect: 0, durationMs });
  }
  for (const atMs of times(3, 3)) {
    const durationMs = random.pick([100, 3_000, 3_000]);
    faults.push({ kind: "backup", atMs, victim: drawVictim(), durationMs });
  }
  if (random.chance(1, 5)) {
    const atMs = random.between(1, Math.ceil(faultyMs / 4));
    faults.push({ kind: "upgrade", atMs });
  }
  return faults;
}

/** Draws faults that are aimed at short periods which randomly timed faults would rarely hit. */
function drawAimedFaults(
  random: Prng,
  { nodes, faultyMs }: Pick<Plan, "nodes" | "faultyMs">,
  others: readonly Fault[],
): Fault[] {
  const faults: Fault[] = [];
  for (const sender of ["reconciler", "courier"] as const) {
    for (let left = random.pick([0, 0, 1, 3]); left > 0; left--) {
      const atMs = random.between(1, faultyMs - 1);
      const delayMs = random.pick([400, 1_500, 3_000]);
      faults.push({ kind: "late-commands", atMs, sender, delayMs, durationMs: faultyMs });
    }
  }
  for (const other of others) {
    const { kind, atMs } = other;
    if ((kind === "join" || kind === "leave") && random.chance(1, 2)) {
      faults.push({ kind: "admission-crash", atMs, durationMs: faultyMs });
    }
    if (kind !== "backup" || typeof other.victim !== "number" || random.chance(1, 2)) continue;
    // A slow link from the coordinator prolongs the holds, so that they expire or their leader dies.
    const [from, to] = [other.victim, 1 + (other.victim % nodes)];
    const delayMs = random.pick([100, 300]);
    faults.push({ kind: "slow-link", atMs, from, to, delayMs, durationMs: 1_500 });
    const crashMs = atMs + random.between(delayMs, 4 * delayMs);
    if (crashMs >= faultyMs || random.chance(1, 2)) continue;
    const victim = random.between(1, nodes);
    faults.push({ kind: "crash", atMs: crashMs, victim, power: false, effect: 0, durationMs: 300 });
  }
  return faults;
}

/** Gives the leaders the commands that the `late-commands` faults delay. */
function withWorkFor(faults: readonly Fault[], workload: WorkloadPlan): WorkloadPlan {
  const senders = faults.flatMap((fault) => (fault.kind === "late-commands" ? [fault.sender] : []));
  // A late change is harmful only if the same queue has been changed again.
  const otherPauseMs = senders.includes("reconciler") ? 100 : workload.otherPauseMs;
  if (!senders.includes("courier")) return { ...workload, otherPauseMs };
  const queues = workload.queues.map((queue) => ({
    ...queue,
    maximumReceives: Math.min(queue.maximumReceives, 1),
  }));
  return { ...workload, otherPauseMs, queues, rates: { ...workload.rates, release: 5_000 } };
}

/** Draws a crash of the next node that founds a data group. */
export function drawFounderCrash(random: Prng, atMs: number, durationMs: number): Fault {
  const effect = random.between(0, random.pick([10, 60, 300]));
  return { kind: "founder-crash", atMs, effect, power: random.chance(1, 2), durationMs };
}
