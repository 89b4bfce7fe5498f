/** The `Digests` port implemented with `node:crypto`. */
import { hash } from "node:crypto";
import type { Digests } from "./digest-port.ts";
import { md5Hex } from "./md5.ts";

/**
 * Uses one-shot hashing with string output, which avoids a hash object and costs half as much as a buffer. Falls back
 * to a JavaScript MD5 if the host disables it.
 */
export const nodeDigests: Digests = {
  md5: hostHasMd5() ? (bytes) => hash("md5", bytes, "hex") : md5Hex,
};

/** MD5 is unavailable on a host in FIPS mode. */
function hostHasMd5(): boolean {
  try {
    hash("md5", "", "hex");
    return true;
  } catch {
    return false;
  }
}
