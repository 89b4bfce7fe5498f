/**
 * Tests how `AccessControl` identifies callers, and how it behaves at startup, before the node has caught up with its
 * cluster.
 */
import { expect, test } from "vitest";
import { accessDefaults } from "../../test/default-deps.ts";
import { memorySettings } from "../broker/settings/cluster-settings.ts";
import { nodeHost } from "../host/node-host.ts";
import { createLogger } from "../observe/log.ts";
import { AccessControl } from "./access-control.ts";
import { AuditLog } from "./audit/audit-log.ts";
import { CatchUpGate } from "./catch-up-gate.ts";
import { loadKey } from "./keys/loaded-key.ts";
import { loadAuthenticator } from "./sigv4/load-authenticator.ts";

const wallMs = (): number => 0;
const logger = createLogger({ level: "silent", format: "json", fields: {} });

test("before a node has caught up with its cluster, monitoring requests are allowed and admin requests are rejected", () => {
  let isCaughtUp = false;
  const access = new AccessControl({
    ...accessDefaults(),
    auth: "off",
    isSecured: () => isCaughtUp,
    keys: new Map(),
    settings: memorySettings(),
    policyOf: () => undefined,
    runningMoveSources: () => Promise.resolve([]),
    topics: () => [],
    partitionsOf: () => undefined,
    audit: new AuditLog({ node: 1, logger, wallMs }),
    catchUp: new CatchUpGate(nodeHost, () => isCaughtUp, 0),
    host: nodeHost,
    loadAuthenticator,
  });
  const credentials = { authorization: undefined, from: undefined, operation: "GET /" };
  expect(() => access.guardFor("watch")(credentials)).not.toThrow();
  expect(() => access.guardFor("admin")(credentials)).toThrow(
    "has not caught up with its cluster yet",
  );
  isCaughtUp = true;
  expect(() => access.guardFor("watch")(credentials)).toThrow("no access key was provided");
});

test("an access key is accepted by HTTP Basic authentication or as a bearer token", () => {
  const access = new AccessControl({
    ...accessDefaults(),
    auth: "all",
    isSecured: () => true,
    keys: new Map([["shop", loadKey("shop", "s3cret:/+x")]]),
    settings: memorySettings(),
    policyOf: () => undefined,
    runningMoveSources: () => Promise.resolve([]),
    topics: () => [],
    partitionsOf: () => undefined,
    audit: new AuditLog({ node: 1, logger, wallMs }),
    catchUp: new CatchUpGate(nodeHost, () => true, 0),
    host: nodeHost,
    loadAuthenticator,
  });
  const encoded = btoa("shop:s3cret:/+x");
  const identify = (authorization: string): string =>
    access.identify({ authorization, from: undefined, operation: "GET /" });
  const good = [`Basic ${encoded}`, `bearer ${encoded}`, "Bearer shop:s3cret:/+x"];
  expect(good.map(identify)).toEqual(["shop", "shop", "shop"]);
  for (const bad of [
    "Bearer shop:s3cret",
    "Bearer shop",
    "Bearer ",
    "Basic shop:s3cret:/+x",
    `Digest ${encoded}`,
    "Bearer shop:",
    "",
  ]) {
    expect(() => identify(bad), bad).toThrow("the access key or its secret is invalid");
  }
});
