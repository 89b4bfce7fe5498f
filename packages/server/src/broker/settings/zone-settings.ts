/** Reads and writes the replicated settings that hold each node's zone (its failure domain). */
import { ZONES } from "@kqueuey/replica";
import type { ClusterSettings } from "./cluster-settings.ts";

/** Returns the registered zone of a node, or "" if it has none. */
export function zoneOf(settings: Pick<ClusterSettings, "get">, id: number): string {
  return settings.get(ZONES + id) ?? "";
}

/** Registers the zone of a node. */
export function putZone(settings: ClusterSettings, id: number, zone: string): Promise<boolean> {
  return settings.put(ZONES + id, zone);
}

/** Deletes the registered zone of a node. */
export function deleteZone(settings: ClusterSettings, id: number): Promise<boolean> {
  return settings.delete(ZONES + id);
}
