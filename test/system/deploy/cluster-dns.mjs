/**
 * Preloaded into a simulated pod with `--import`. It resolves host names from a JSON file that maps them to addresses,
 * and never queries a real resolver.
 */
import dns from "node:dns";
import { readFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { isIP } from "node:net";

dns.promises.lookup = async (name) => {
  const names = JSON.parse(readFileSync(process.env.SYSTEM_TEST_NAMES_FILE, "utf8"));
  const address = isIP(name) ? name : names[name];
  if (address !== undefined) return { address, family: 4 };
  throw Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: "ENOTFOUND" });
};

dns.lookup = (name, options, done = options) => {
  dns.promises
    .lookup(name)
    .then(
      (found) => (options.all ? done(null, [found]) : done(null, found.address, found.family)),
      done,
    );
};

syncBuiltinESMExports();
