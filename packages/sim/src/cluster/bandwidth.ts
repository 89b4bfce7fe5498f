/**
 * Gives some seeds' links a limited bandwidth. The workloads' messages are small, so the fragments are scaled down
 * with them, and ordinary sends are fragmented, paced and staged under every kind of fault. The links stay fast enough
 * for the checkers' promises about time. The scenarios in planted/scenarios/slow-links.ts saturate them.
 */
import { stream } from "../random-streams.ts";
import type { NetworkFaults } from "./network.ts";

/** Returns the network of a seed, which has limited bandwidth in one seed of four. */
export function withBandwidth(seed: number, network: NetworkFaults): NetworkFaults {
  const random = stream(seed, "bandwidth");
  if (!random.chance(1, 4)) return network;
  const bandwidth = {
    bytesPerMs: random.pick([500, 2_500]),
    fragmentBytesMin: random.pick([128, 512]),
  };
  return { ...network, bandwidth };
}
