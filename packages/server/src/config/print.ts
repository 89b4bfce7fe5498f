/** Formats the configuration: the effective values as YAML or flags, and the reference table of all keys. */
import { parse as parseYaml } from "yaml";
import type { LoadedConfig } from "./load.ts";
import type { Address, AddressRange, PeerConfig } from "./parse.ts";
import { formatAddress } from "./parse.ts";
import type { ConfigField, ConfigKey, ServerConfig } from "./spec.ts";
import { CONFIG_FIELDS } from "./spec.ts";

function formatPeer(peer: PeerConfig): string {
  const url = peer.clientUrl === undefined ? "" : `=${peer.clientUrl}`;
  return `${peer.id}@${formatAddress(peer.peerAddress)}${url}`;
}

function formatRanges(ranges: readonly AddressRange[]): string {
  if (ranges.length === 0) return "none";
  return ranges.map(({ address, prefix }) => `${address}/${prefix}`).join(",");
}

/** Formats a key's value as its flag accepts it. Returns "" if the key has no value. */
export function formatConfigValue(config: ServerConfig, key: ConfigKey): string {
  const value = config[key];
  if (value === undefined) return "";
  if (key === "peers") return config.peers.map(formatPeer).join(",");
  if (key === "trustedProxies") return formatRanges(config.trustedProxies);
  return isAddress(value) ? formatAddress(value) : String(value);
}

function isAddress(value: ServerConfig[ConfigKey]): value is Address {
  return typeof value === "object" && "port" in value;
}

/**
 * The effective configuration as YAML that `--config` accepts, with where each value came from. The join token is left
 * out, because people paste this text into reports.
 */
export function printConfig(loaded: LoadedConfig): string {
  const lines = CONFIG_FIELDS.map((field) => {
    const value = formatConfigValue(loaded.config, field.key);
    if (field.key === "token" && value !== "")
      return `# token: (hidden)  # ${loaded.origins.token}`;
    const isText = !["number", "boolean"].includes(typeof loaded.config[field.key]);
    const shown = isText ? quoted(value) : value;
    const assignment = value === "" ? `# ${field.key}:` : `${field.key}: ${shown}`;
    return `${assignment}  # ${loaded.origins[field.key]}`;
  });
  return `${lines.join("\n")}\n`;
}

/** Quotes a string unless it is a plain word that YAML would also read as a string. */
function quoted(text: string): string {
  const plain = /^[A-Za-z0-9_./][A-Za-z0-9_./-]*$/.test(text) && parseYaml(text) === text;
  return plain ? text : JSON.stringify(text);
}

/** The flags that give a child process exactly this configuration. */
export function configToFlags(config: ServerConfig): readonly string[] {
  const flags: string[] = [];
  for (const field of CONFIG_FIELDS) {
    const value = formatConfigValue(config, field.key);
    if (field.argument === undefined) {
      if (value === "true") flags.push(field.flag);
    } else if (value !== "") flags.push(field.flag, value);
  }
  return flags;
}

function fieldRow(field: ConfigField): string {
  const fallback = field.fallback === undefined ? "" : `\`${field.fallback}\``;
  const cells = [`\`${field.key}\``, `\`${field.flag}\``, `\`${field.variable}\``, fallback];
  return `| ${[...cells, field.form, field.doc].join(" | ").replaceAll("||", "\\|\\|")} |`;
}

/** Returns a Markdown table of all keys with their flags and variables. */
export function describeConfig(): string {
  const head = "| key | flag | variable | default | values | meaning |\n|---|---|---|---|---|---|";
  return `${head}\n${CONFIG_FIELDS.map(fieldRow).join("\n")}\n`;
}
