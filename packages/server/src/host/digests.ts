import { hash } from "node:crypto";
import type { Digests } from "./digest-port.ts";
import { md5Hex } from "./md5.ts";

/**
 * Digests by `node:crypto`, in one call each: no hash object is made, and a text costs half of a buffer. MD5 in plain
 * code where the host refuses it.
 */
export const nodeDigests: Digests = {
  md5: hostHasMd5() ? (bytes) => hash("md5", bytes, "hex") : md5Hex,
};

/** A host in FIPS mode does not. */
function hostHasMd5(): boolean {
  try {
    hash("md5", "", "hex");
    return true;
  } catch {
    return false;
  }
}
