/** Translates the Compose file and the chart's pod template into containers, as Docker Compose and the kubelet do. */
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "vitest";
import { parse } from "yaml";
import { ROOT } from "../../../scripts/bootstrap.mjs";
import { at, listAt, numberAt, textAt } from "../harness/rpc.ts";
import type { ContainerEngine, ContainerOptions } from "./container-engine.ts";
import { renderObjects } from "./manifests.ts";

/** A service of the Compose file. */
export interface ComposeService {
  /** The URL of its published port. */
  readonly url: string;
  readonly options: ContainerOptions;
}

/** Creates the volumes of the Compose file and publishes its ports. It starts no container. */
export async function createComposeServices(engine: ContainerEngine): Promise<ComposeService[]> {
  const text = readFileSync(join(ROOT, "deploy/docker/compose.yaml"), "utf8");
  const services: ComposeService[] = [];
  for (const [name, service] of entriesAt(parse(text, { merge: true }), "services")) {
    const [, port] = /^127\.0\.0\.1:(\d+):9324$/.exec(listAt(service, "ports").join()) ?? [];
    const [volume = "", path = ""] = listAt(service, "volumes").join().split(":");
    const env = entriesAt(service, "environment").map(([key, value]) => [key, String(value)]);
    await engine.publish(Number(port), name);
    services.push({
      url: `http://127.0.0.1:${port}`,
      options: {
        names: [name],
        env: Object.fromEntries(env),
        volumes: { [path]: await engine.createVolume(volume) },
        hasInit: at(service, "init") === true,
      },
    });
  }
  return services;
}

/**
 * Renders the release `orders`, and returns a function that describes a new pod with the given ordinal and address.
 * The pods of one ordinal share their data volume in `folder`, and each pod gets new folders for its other volumes.
 */
export async function renderPods(
  values: string,
  folder: string,
  skip: TestContext["skip"],
): Promise<(ordinal: number, address: string) => ContainerOptions> {
  const set = (await renderObjects(values, skip))["StatefulSet/orders"];
  const pod = at(at(at(set, "spec"), "template"), "spec");
  const [container] = listAt(pod, "containers");
  const security = at(container, "securityContext");
  const uid = numberAt(at(pod, "securityContext"), "runAsUser");
  const fsGroup = numberAt(at(pod, "securityContext"), "fsGroup");
  return (ordinal, address) => {
    const name = `orders-${ordinal}`;
    const volumes = listAt(container, "volumeMounts").map((mount) => {
      const prefix = join(folder, `${textAt(mount, "name")}-${name}`);
      const path = textAt(mount, "name") === "data" ? prefix : mkdtempSync(prefix);
      return [textAt(mount, "mountPath"), createPodVolume(path, fsGroup)];
    });
    return {
      names: [name, `${name}.orders-nodes`, `${name}.orders-nodes.default.svc`],
      command: ["command", "args"].flatMap((field) => listAt(container, field)).map(String),
      env: podEnvironment(container, name, address),
      volumes: Object.fromEntries(volumes),
      user: { uid, gid: 0, additionalGids: [fsGroup] },
      isReadOnly: at(security, "readOnlyRootFilesystem") === true,
      noNewPrivileges: at(security, "allowPrivilegeEscalation") === false,
    };
  };
}

/** Root owns a pod's volume, which the pod can write to only through `fsGroup`. */
function createPodVolume(path: string, fsGroup: number): string {
  mkdirSync(path, { recursive: true });
  chownSync(path, 0, fsGroup);
  chmodSync(path, 0o2775);
  return path;
}

function podEnvironment(container: unknown, name: string, address: string): Record<string, string> {
  const fields: Record<string, string> = { "metadata.name": name, "status.podIP": address };
  const variables = listAt(container, "env").map((variable) => {
    const field = textAt(at(at(variable, "valueFrom"), "fieldRef"), "fieldPath");
    const value = fields[field] ?? textAt(variable, "value").replaceAll("$(POD_NAME)", name);
    return [textAt(variable, "name"), value];
  });
  return Object.fromEntries(variables);
}

function entriesAt(value: unknown, key: string): [string, unknown][] {
  return Object.entries(at(value, key) ?? {});
}
