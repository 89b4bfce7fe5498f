/** Preloaded into a node with `--import` to imitate a host in FIPS mode, whose OpenSSL rejects MD5. */
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";

const rejectMd5 =
  (make) =>
  (name, ...more) => {
    if (String(name).toLowerCase() === "md5")
      throw new Error("digital envelope routines::unsupported");
    return make(name, ...more);
  };

crypto.hash = rejectMd5(crypto.hash);
crypto.createHash = rejectMd5(crypto.createHash);
syncBuiltinESMExports();
