/**
 * Converts the order of a message between its stored and its public form. Two clusters use the same queue ids, so the
 * public source is offset by a hash of the cluster's identity. A restored cluster has a new identity, and its messages
 * are therefore never compared with those of the original.
 */
import { ByteReader, toHex } from "@kqueuey/base";
import { ID_END, type SendOrder } from "@kqueuey/queue";
import type { ClusterSecret } from "../calls/cluster-secret.ts";
import { digestOf } from "../messages/digests.ts";
import { clusterIdentity } from "../settings/cluster-identity.ts";
import type { ClusterSettings } from "../settings/cluster-settings.ts";

interface OrderDeps {
  readonly settings: ClusterSettings;
  readonly secret: ClusterSecret;
}

/** Returns the order that an export shows. */
export function toPublicOrder(deps: OrderDeps, { source, sequence }: SendOrder): SendOrder {
  return { source: (source + offsetOf(deps)) % ID_END, sequence };
}

/** Returns the order that an import stores. */
export function toStoredOrder(deps: OrderDeps, { source, sequence }: SendOrder): SendOrder {
  return { source: (source + ID_END - offsetOf(deps)) % ID_END, sequence };
}

/** The secret distinguishes the clusters that have no identity yet. */
function offsetOf({ settings, secret }: OrderDeps): number {
  const identity = clusterIdentity(settings) ?? toHex(secret.get().bytes);
  return new ByteReader(digestOf(identity, 6)).u48();
}
