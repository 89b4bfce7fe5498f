/** Tests loading the configuration: precedence, defaults, validation errors and printing. */
import { KQueueyError } from "@kqueuey/contract";
import { describe, expect, it } from "vitest";
import { checkSharedHost, loadConfig } from "./load.ts";
import { configToFlags, describeConfig, printConfig } from "./print.ts";
import type { ServerConfig } from "./spec.ts";
import { CONFIG_FIELDS } from "./spec.ts";

interface Sources {
  readonly flags?: Readonly<Record<string, unknown>>;
  readonly env?: Readonly<Record<string, string>>;
  readonly file?: string;
}

function load(sources: Sources): ReturnType<typeof loadConfig> {
  return loadConfig({
    flags: { ...sources.flags, ...(sources.file === undefined ? {} : { config: "k.yaml" }) },
    env: sources.env ?? {},
    readFile: (path) => {
      if (path === "k.yaml" && sources.file !== undefined) return sources.file;
      throw new Error(`ENOENT: no such file, open '${path}'`);
    },
  });
}

function errorOf(sources: Sources): string {
  try {
    load(sources);
  } catch (error) {
    if (!KQueueyError.is(error)) throw error;
    expect(error.code).toBe("CONFIG_INVALID");
    return error.message;
  }
  throw new Error("the configuration was accepted");
}

const THREE = "1@10.0.0.1:9325,2@10.0.0.2:9325,3@10.0.0.3:9325";
const MEMBER = { clusterId: "prod", nodeId: "1", peers: THREE };

describe("drainNoticeMs", () => {
  const open = { clientListen: "0.0.0.0:9324", clientUrl: "http://a:9324", auth: "off" };

  it.each([
    ["is 0 on a loopback address", {}, 0],
    ["is 3 s on an address that may be behind a load balancer", open, 3_000],
    ["is capped by a shorter drain timeout", { ...open, drainTimeoutMs: "1s" }, 1_000],
    ["takes an explicit value", { drainNoticeMs: "5s" }, 5_000],
  ])("the drain notice %s", (_, flags, ms) => {
    expect(load({ flags }).config.drainNoticeMs).toBe(ms);
  });

  it("a drain notice longer than the drain timeout is rejected", () => {
    expect(errorOf({ flags: { drainNoticeMs: "5s", drainTimeoutMs: "1s" } })).toContain(
      "drainNoticeMs is 5000; it must be no more than drainTimeoutMs, 1000",
    );
  });
});

describe("configuration sources", () => {
  it("the defaults configure a single-node cluster", () => {
    const { config } = load({});
    expect(config.nodeId).toBe(1);
    expect(config.clientUrl).toBe("http://127.0.0.1:9324");
    expect(config.peers).toEqual([
      {
        id: 1,
        peerAddress: { host: "127.0.0.1", port: 9325 },
        clientUrl: "http://127.0.0.1:9324",
      },
    ]);
    expect(config.walSegmentBytes).toBe(67_108_864);
    expect(config.requestTimeoutMs).toBe(10_000);
  });

  it("join accepts a comma-separated string or a YAML list", () => {
    const join = ["http://10.0.0.1:9324", "http://10.0.0.2:9324"];
    expect(load({ flags: { join: join.join(",") } }).config.join).toEqual(join);
    expect(load({ file: `join: ${JSON.stringify(join)}` }).config.join).toEqual(join);
    expect(errorOf({ file: "join: []" })).toContain("must be a URL such as");
  });

  it("a flag overrides a variable, which overrides the file, which overrides the default", () => {
    const file = "nodeId: 3\nlogLevel: debug\nheartbeatMs: 20\nclientListen: 127.0.0.1:4000\n";
    const env = { KQUEUEY_LOG_LEVEL: "warn", KQUEUEY_HEARTBEAT_MS: "30" };
    const { config, origins } = load({ flags: { heartbeatMs: "40" }, env, file });
    expect(config).toMatchObject({ nodeId: 3, logLevel: "warn", heartbeatMs: 40 });
    expect(origins).toMatchObject({
      nodeId: "file",
      logLevel: "variable",
      heartbeatMs: "flag",
      logFormat: "default",
    });
  });

  it("durations and sizes accept unit suffixes", () => {
    const { config } = load({
      flags: { electionTimeoutMs: "2s", walSegmentBytes: "128MiB" },
      env: { KQUEUEY_REQUEST_TIMEOUT_MS: "1500" },
    });
    expect(config).toMatchObject({
      electionTimeoutMs: 2_000,
      walSegmentBytes: 134_217_728,
      requestTimeoutMs: 1_500,
    });
  });

  it("peers can be given as strings or as YAML mappings", () => {
    const file = `
clusterId: prod
nodeId: 2
peers:
  - 1@10.0.0.1:9325=http://10.0.0.1:9324
  - { id: 2, peerAddress: "[fd00::2]:9325" }
`;
    const { config } = load({ file });
    expect(config.peers).toEqual([
      { id: 1, peerAddress: { host: "10.0.0.1", port: 9325 }, clientUrl: "http://10.0.0.1:9324" },
      { id: 2, peerAddress: { host: "fd00::2", port: 9325 }, clientUrl: "http://127.0.0.1:9324" },
    ]);
  });

  it("the client URL defaults to this node's entry in peers", () => {
    const peers = "1@a:1=http://a:9324,2@b:1=http://b:9324";
    const flags = { ...MEMBER, peers, clientListen: "0.0.0.0:9324" };
    expect(load({ flags }).config.clientUrl).toBe("http://a:9324");
  });

  it("the client URL is derived from the listen address, and is undefined for port 0", () => {
    expect(load({ flags: { clientListen: "127.0.0.1:0" } }).config.clientUrl).toBeUndefined();
    expect(load({ flags: { clientListen: "[::]:80" } }).config.clientUrl).toBe("http://127.0.0.1");
  });

  it("Kubernetes service variables and the CLI's variables are ignored", () => {
    const services = ["KQUEUEY", "KQUEUEY_CLIENT", "KQUEUEY_NODE_1_METRICS"].flatMap((service) => [
      [`${service}_PORT`, "tcp://10.0.0.1:9324"],
      [`${service}_PORT_9324_TCP`, "tcp://10.0.0.1:9324"],
      [`${service}_PORT_9324_TCP_PROTO`, "tcp"],
      [`${service}_PORT_9324_TCP_PORT`, "9324"],
      [`${service}_PORT_9324_TCP_ADDR`, "10.0.0.1"],
      [`${service}_SERVICE_HOST`, "10.0.0.1"],
      [`${service}_SERVICE_PORT`, "9324"],
      [`${service}_SERVICE_PORT_SQS_HTTP`, "9324"],
    ]);
    const env = {
      ...Object.fromEntries(services),
      KQUEUEY_ENDPOINT: "http://10.0.0.1:9324",
      KQUEUEY_ACCESS_KEY: "admin:secret",
      KQUEUEY_CONTEXT: "orders",
      PATH: "/bin",
    };
    expect(load({ env }).config.nodeId).toBe(1);
  });
});

it("no configuration variable is mistaken for a Kubernetes service variable", () => {
  for (const { variable } of CONFIG_FIELDS) {
    expect(() => load({ env: { [variable]: "\u0000" } }), variable).toThrow(variable);
  }
  // Typos are still reported.
  expect(() => load({ env: { KQUEUEY_CLIENT_PORT: "9324" } })).toThrow(
    "KQUEUEY_CLIENT_PORT is an unknown",
  );
  expect(() => load({ env: { KQUEUEY_PEER: "1@a:1" } })).toThrow("did you mean KQUEUEY_PEERS?");
});

describe("invalid configurations", () => {
  it.each<readonly [title: string, given: Sources, message: string]>([
    [
      "a non-numeric number",
      { flags: { nodeId: "zero" } },
      'nodeId (--node-id) must be a whole number from 1 to 65535, not "zero"',
    ],
    [
      "a number out of its range",
      { env: { KQUEUEY_NODE_ID: "70000" } },
      'nodeId (KQUEUEY_NODE_ID) must be a whole number from 1 to 65535, not "70000"',
    ],
    [
      "a fraction",
      { file: "nodeId: 1.5" },
      "nodeId (nodeId in k.yaml) must be a whole number from 1 to 65535, not 1.5",
    ],
    ["an empty value in the file", { file: "nodeId:" }, "from 1 to 65535, not null"],
    [
      "a bracketed address that is not IPv6",
      { flags: { clientListen: "[:]:8" } },
      'clientListen (--client-listen) must be host:port with a port from 0 to 65535, not "[:]:8"',
    ],
    [
      "an address without a port",
      { flags: { clientListen: "localhost" } },
      'clientListen (--client-listen) must be host:port with a port from 0 to 65535, not "localhost"',
    ],
    [
      "an address with an out-of-range port",
      { flags: { peerListen: "localhost:99999" } },
      "peerListen (--peer-listen) must be host:port with a port from 0 to 65535",
    ],
    [
      "an unknown choice",
      { flags: { logLevel: "loud" } },
      'logLevel (--log-level) must be one of silent, error, warn, info, debug, not "loud"',
    ],
    [
      "a cluster id with spaces",
      { flags: { clusterId: "my cluster" } },
      "clusterId (--cluster-id) must be 1 to 100 letters, digits, dots, hyphens and underscores",
    ],
    [
      "an unquoted numeric zone",
      { file: "zone: 1" },
      "not 1; YAML reads this as a number, so put it in quotes",
    ],
    [
      "a client URL with a path",
      { flags: { clientUrl: "http://a:1/x" } },
      "clientUrl (--client-url) must be a URL such as http://10.0.0.1:9324, with no path",
    ],
    ...["10.0.0.0/33", "proxy.example.org", "", "10.0.0.1 10.0.0.2"].map(
      (text): [string, Sources, string] => [
        `the trusted proxy "${text}"`,
        { flags: { trustedProxies: text } },
        "trustedProxies (--trusted-proxies) must be none, or a comma-separated list of addresses and ranges",
      ],
    ),
    [
      "an empty directory name",
      { flags: { storageDirectory: " " } },
      "storageDirectory (--storage-directory) must be the path of a directory",
    ],
    ["an invalid boolean", { env: { KQUEUEY_BOOTSTRAP: "yes" } }, "must be true or false"],
    [
      "an unknown variable",
      { env: { KQUEUEY_NODE_IDD: "1" } },
      "KQUEUEY_NODE_IDD is an unknown variable; did you mean KQUEUEY_NODE_ID?",
    ],
    [
      "an unknown key in the file",
      { file: "nodeID: 1\nstorage: /x\n" },
      "nodeID is an unknown key in k.yaml; did you mean nodeId?",
    ],
    [
      "an unknown key with no similar valid key",
      { file: "colour: red" },
      "colour is an unknown key in k.yaml; see kqueuey serve --help for the valid keys",
    ],
    [
      "a missing file",
      { flags: { config: "other.yaml" } },
      "config (--config): other.yaml could not be read: ENOENT",
    ],
    ["a file that is not YAML", { file: "a: [1" }, "config (--config): k.yaml is not valid YAML"],
    [
      "a duplicate key in the file",
      { file: "nodeId: 1\nnodeId: 2" },
      "k.yaml is not valid YAML: Map keys",
    ],
    ["a file with a list", { file: "- 1" }, "k.yaml must contain keys and values"],
    [
      "a peer without an id",
      { flags: { ...MEMBER, peers: "10.0.0.1:9325" } },
      'peers (--peers) has "10.0.0.1:9325"; each must be id@host:peerPort',
    ],
    [
      "a peer with an invalid id",
      { flags: { ...MEMBER, peers: "x@10.0.0.1:9325" } },
      'peers (--peers) has the id "x"; it must be a whole number from 1 to 65535',
    ],
    [
      "a peer with a wildcard address",
      { flags: { ...MEMBER, peers: "1@0.0.0.0:9325" } },
      "peers (--peers) has the address 0.0.0.0:9325, which no other node can dial",
    ],
    [
      "an unknown key of a peer",
      { file: "peers: [{ id: 1, adress: a:1 }]" },
      "peers (peers in k.yaml) has an unknown key adress; a peer has id, peerAddress and clientUrl",
    ],
    [
      "a duplicate peer id",
      { flags: { ...MEMBER, peers: "1@a:1,1@b:1" } },
      "peers has the id 1 twice; ids must differ",
    ],
    [
      "a duplicate peer address",
      { flags: { ...MEMBER, peers: "1@a:1,2@a:1" } },
      "peers has the address a:1 for nodes 1 and 2",
    ],
    [
      "a duplicate client URL",
      { flags: { ...MEMBER, peers: "1@a:1=http://h:1,2@b:1=http://h:1" } },
      "peers has http://h:1 for nodes 1 and 2",
    ],
    [
      "peers without this node",
      { flags: { ...MEMBER, nodeId: "4" } },
      "peers does not include this node (4); it has 1, 2, 3. Add it, or correct nodeId",
    ],
    [
      "peers without a node id",
      { flags: { clusterId: "prod", peers: THREE } },
      "nodeId is required when peers is set",
    ],
    [
      "peers without a cluster id",
      { flags: { nodeId: "1", peers: THREE } },
      "clusterId is required when peers is set",
    ],
    [
      "a client address that is not valid in a URL",
      { flags: { clientListen: "[fe80::1%eth0]:9324" } },
      "clientUrl is required when clientListen is [fe80::1%eth0]:9324: that host is not valid in a URL",
    ],
    [
      "a wildcard client address without a client URL",
      { flags: { ...MEMBER, clientListen: "0.0.0.0:9324" } },
      "clientUrl is required when clientListen is 0.0.0.0:9324",
    ],
    [
      "two client URLs for one node",
      { flags: { ...MEMBER, peers: "1@a:1=http://a:1", clientUrl: "http://b:1" } },
      "clientUrl is http://b:1, but peers lists http://a:1 for node 1",
    ],
    [
      "one address for clients and peers",
      { flags: { peerListen: "0.0.0.0:9324" } },
      "peerListen is 0.0.0.0:9324, the same as clientListen",
    ],
    [
      "one address for probes and peers",
      { flags: { probeListen: "0.0.0.0:9325" } },
      "probeListen is 0.0.0.0:9325, the same as peerListen",
    ],
    [
      "an election timeout below five heartbeats",
      { flags: { electionTimeoutMs: "100", heartbeatMs: "50" } },
      "electionTimeoutMs is 100 with heartbeatMs 50; it must be at least five heartbeats, 250",
    ],
    [
      "a proposal limit below two requests",
      { flags: { proposedBytesMax: "8MiB", requestBodyBytesMax: "8MiB" } },
      "it must hold at least two requests, 16777216",
    ],
    [
      "a segment size that is not a multiple of the page size",
      { flags: { walSegmentBytes: "67108865" } },
      "walSegmentBytes is 67108865; it must be a multiple of 4096",
    ],
    [
      "a segment size below two requests",
      { flags: { walSegmentBytes: "16MiB", requestBodyBytesMax: "16MiB" } },
      "walSegmentBytes is 16777216 with requestBodyBytesMax 16777216",
    ],
  ])("loadConfig rejects %s", (_title, sources, message) => {
    expect(errorOf(sources)).toContain(message);
  });

  it.each([
    ["auth without keys", { auth: "all" }, "accessKeysFile is required when auth is all"],
    ["keys without auth", { accessKeysFile: "keys.yaml" }, "accessKeysFile is set but auth is off"],
    [
      "a missing keys file",
      { auth: "all", accessKeysFile: "none.yaml" },
      "accessKeysFile none.yaml could not be read",
    ],
    [
      "a relative keys file that is not in the working directory",
      { auth: "all", accessKeysFile: "./none.yaml" },
      `a relative path starts at the working directory, ${process.cwd()}`,
    ],
    [
      "an unknown auth mode",
      { auth: "keys" },
      "must be all (every API requires an access key) or off",
    ],
    ["an invalid account", { sqsAccount: "1234" }, "must be twelve digits"],
    ["an invalid region", { sqsRegion: "Mars!" }, "must be 1 to 64 lower-case letters"],
    ["a URL with a path", { sqsUrl: "http://a/b" }, "with no path"],
  ])("loadConfig rejects %s", (_title, flags, message) => {
    expect(errorOf({ flags })).toContain(message);
  });

  it("all problems are reported in one error", () => {
    const message = errorOf({ flags: { nodeId: "0", logFormat: "xml" }, env: { KQUEUEY_X: "1" } });
    expect(message).toMatch(/^3 problems:\n/);
    expect(message).toContain("KQUEUEY_X");
    expect(message).toContain("nodeId");
    expect(message).toContain("logFormat");
  });
});

describe("checkSharedHost", () => {
  function node(changes: Partial<ServerConfig>): ServerConfig {
    return { ...load({}).config, ...changes };
  }

  it("nodes on one machine must not share an id, address or directory", () => {
    const first = node({});
    expect(() => checkSharedHost([first])).not.toThrow();
    expect(() => checkSharedHost([first, first])).toThrow(/^CONFIG|nodeId 1 is used twice/);
    const second = node({
      nodeId: 2,
      storageDirectory: "/b",
      clientListen: { host: "127.0.0.1", port: 9325 },
      peerListen: { host: "127.0.0.1", port: 9335 },
    });
    expect(() => checkSharedHost([first, second])).toThrow(
      "127.0.0.1:9325 is used by both nodes 1 and 2",
    );
    expect(() =>
      checkSharedHost([first, { ...second, storageDirectory: "./kqueuey-data" }]),
    ).toThrow("storageDirectory ./kqueuey-data is used by both nodes 1 and 2");
  });
});

describe("printing the configuration", () => {
  it("the printed configuration shows origins and loads back unchanged", () => {
    const loaded = load({ flags: { ...MEMBER, logFormat: "json" } });
    const text = printConfig(loaded);
    expect(text).toContain("nodeId: 1  # flag");
    expect(text).toContain("heartbeatMs: 60  # default");
    expect(load({ file: text }).config).toEqual(loaded.config);
  });

  it("the printed configuration hides the join token", () => {
    const text = printConfig(
      load({ flags: { join: "http://127.0.0.1:7101", token: "kqj_secret" } }),
    );
    expect(text).toContain("# token: (hidden)  # flag");
    expect(text).not.toContain("kqj_secret");
  });

  it.each(["1", "0x10", "true", "null", "1e3", "007", "2026-11-24"])(
    "the directory name %s is printed so that it loads back as a string",
    (directory) => {
      const loaded = load({ flags: { storageDirectory: directory } });
      const again = load({ file: printConfig(loaded) });
      expect(again.config.storageDirectory).toBe(directory);
    },
  );

  it("a configuration converted to flags loads back unchanged", () => {
    const { config } = load({ flags: { ...MEMBER, bootstrap: true } });
    const flags: Record<string, unknown> = {};
    const words = [...configToFlags(config)];
    for (const field of CONFIG_FIELDS) {
      const at = words.indexOf(field.flag);
      if (at >= 0) flags[field.key] = field.argument === undefined ? true : words[at + 1];
    }
    expect(load({ flags }).config).toEqual(config);
  });

  it("the reference table lists every configuration key", () => {
    const text = describeConfig();
    for (const field of CONFIG_FIELDS) expect(text).toContain(`\`${field.variable}\``);
    expect(text).toContain("| `nodeId` | `--node-id` | `KQUEUEY_NODE_ID` | `1` |");
  });
});

it.each([
  ["nodeId:\u00a01", "must contain keys and values"],
  ["logLevel: info\nnodeId:\u00a01\nzone: a", "is not valid YAML"],
  ["logLevel: info\n\u00a0nodeId: 1", "did you mean nodeId?"],
  ["logLevel: in\u200bfo", "logLevel"],
])("the file %j is rejected because of its unusual space", (file, expected) => {
  expect(errorOf({ file })).toContain(expected);
});

it("a non-breaking space within a valid value is accepted", () => {
  expect(() => load({ file: "storageDirectory: /my\u00a0data" })).not.toThrow();
});
