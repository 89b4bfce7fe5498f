/** The syntax of the settings that select a cluster, which the command line and the client share. */
import { type AccessKey, isAccessKeyId, isAccessKeySecret } from "./access-key.ts";

const TLS = "https://";

/**
 * Splits a comma-separated list of endpoints, without validating them. A bare port has the host of the entry before it,
 * and an entry without a scheme stays on `https` if the one before it is.
 */
export function splitEndpoints(
  text: string,
): { readonly written: string; readonly endpoint: string }[] {
  let before = "";
  let path = "";
  return text.split(",").flatMap((piece) => {
    const written = piece.trim();
    if (written === "") return [];
    const scheme = before.startsWith(TLS) && !written.includes("://") ? TLS : "";
    const isPort = /^\d+$/.test(written);
    const endpoint = isPort ? `${before}:${written}${path}` : `${scheme}${written}`;
    const [origin = ""] = /^(?:\w+:\/\/)?[^/]*/.exec(endpoint) ?? [];
    before = origin.replace(/:\d+$/, "");
    path = endpoint.slice(origin.length).replace(/\/$/, "");
    return { written, endpoint };
  });
}

/** Parses `ID:SECRET`. Returns undefined if the text is not a valid access key. */
export function accessKeyFromText(text: string): AccessKey | undefined {
  const [, id, secret] = /^\s*(\w+):\s*(\S+)\s*$/.exec(text) ?? [];
  return isAccessKeyId(id) && isAccessKeySecret(secret) ? { id, secret } : undefined;
}

/** Returns the path segments of the contexts file, or undefined if there is no home directory. */
export function contextsFileSegments(
  env: Readonly<Record<string, string | undefined>>,
): readonly string[] | undefined {
  const { KQUEUEY_CONTEXTS: own, XDG_CONFIG_HOME: config, HOME: home, USERPROFILE: profile } = env;
  if (own !== undefined && own !== "") return [own];
  if (config !== undefined && config !== "") return [config, "kqueuey", "contexts.json"];
  const folder = home ?? profile;
  return folder === undefined ? undefined : [folder, ".config", "kqueuey", "contexts.json"];
}
