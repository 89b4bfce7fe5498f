/** Tests the default stop timeout. The system tests cover the signals and output streams of a worker. */
import { expect, test } from "vitest";
import { defaultStopTimeoutMs } from "./worker-host.ts";

test.each([
  ["outside a container", 30_000, undefined, {}],
  ["in Docker", 9_000, "/.dockerenv", {}],
  ["in Podman", 9_000, "/run/.containerenv", {}],
  ["under Kubernetes", 30_000, "/.dockerenv", { KUBERNETES_SERVICE_HOST: "set" }],
  ["under ECS", 30_000, "/.dockerenv", { ECS_CONTAINER_METADATA_URI_V4: "set" }],
])("the default stop timeout %s is %i ms", (_where, ms, file, env) => {
  expect(defaultStopTimeoutMs(env, (path) => path === file)).toBe(ms);
});
