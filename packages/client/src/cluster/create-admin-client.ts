/** Creates the admin client for Node.js, which can trust a private CA. */
import { authorizationOf } from "@kqueuey/contract";
import type { ClusterAdmin } from "../api/admin-types.ts";
import type { ClientOptions } from "../api/client-types.ts";
import { contained } from "../async/warning.ts";
import { clusterFetch } from "../connections/cluster-fetch.ts";
import { checkEndpoints } from "../connections/endpoint.ts";
import {
  checkedLater,
  checkOptions,
  checkRange,
  isFunction,
  isString,
  oneOf,
  type RulesOf,
} from "../validation/arguments.ts";
import { caOf, checkAccessKey } from "../validation/credentials.ts";
import { withEnvironment } from "../validation/environment.ts";
import { adminClientOn } from "./admin-client.ts";

/** The options of `createAdminClient`, which have the same meaning as those of `createClient`. */
export type AdminClientOptions = Pick<
  ClientOptions,
  "endpoints" | "accessKey" | "tls" | "timeoutMs" | "clusterId" | "discover" | "onWaiting"
>;

const RULES: RulesOf<AdminClientOptions> = {
  endpoints: checkedLater,
  accessKey: checkedLater,
  tls: checkedLater,
  timeoutMs: checkedLater,
  clusterId: isString,
  discover: oneOf(true, false),
  onWaiting: isFunction,
};

/** Creates a client that administers the cluster that the environment names. See {@link createClient}. */
export function createAdminClient(
  given?: Omit<AdminClientOptions, "endpoints"> & { readonly endpoints?: never },
): ClusterAdmin;
/**
 * Creates a client that administers the cluster at `endpoints`. It needs no closing. Throws `INVALID_ARGUMENT` for
 * invalid options.
 *
 * ```ts
 * import { createAdminClient } from "@kqueuey/client";
 *
 * const admin = createAdminClient({ endpoints: ["http://127.0.0.1:9324"] });
 * ```
 */
export function createAdminClient(given: AdminClientOptions): ClusterAdmin;
export function createAdminClient(given: Partial<AdminClientOptions> = {}): ClusterAdmin {
  const options = checkOptions("createAdminClient", withEnvironment(given), RULES);
  const { accessKey, onWaiting } = options;
  checkAccessKey(accessKey);
  return adminClientOn({
    endpoints: checkEndpoints(options.endpoints),
    authorization: accessKey && authorizationOf(accessKey),
    clusterId: options.clusterId,
    discover: options.discover ?? true,
    fetch: clusterFetch(caOf(options.tls)),
    timeoutMs: checkRange("timeoutMs", options.timeoutMs ?? 30_000, 1, 2 ** 31 - 1),
    onWaiting: onWaiting && contained(onWaiting),
  });
}
