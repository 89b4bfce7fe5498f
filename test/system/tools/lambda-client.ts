/**
 * Builds the native module of AWS's Lambda runtime interface client for Node. The package's own install script first
 * builds curl, which takes minutes, so this build links the package's unchanged sources to the system's libcurl.
 */
import { join } from "node:path";
import type { Tool } from "./cache.ts";
import { run } from "./run.ts";

const NODE_HEADERS = join(process.execPath, "../../include/node");

const BUILD = `cd node_modules/aws-lambda-ric/deps
tar -xf curl.tar.xz ./include
tar -xf aws-lambda-cpp.tar.xz
sed 's/@[A-Z_]*@/0/' src/version.cpp.in >src/version.cpp
g++ -std=c++20 -shared -fPIC -DAWS_LAMBDA_LOG=0 -Iinclude -I../../node-addon-api -I"$NODE_HEADERS" \\
  src/runtime.cpp src/logging.cpp src/version.cpp ../src/native/rapid-client.cc \\
  -l:libcurl.so.4 -o ../rapid-client.node`;

/** A folder with packages from npm, one of which is `aws-lambda-ric`. */
export function lambdaClientTool(name: string, ...packages: readonly string[]): Tool {
  return {
    name,
    fingerprint: [...packages, process.versions.modules, BUILD].join(" "),
    requires: [
      ["xz", "--version"],
      ["test", "-d", NODE_HEADERS],
      ["sh", "-c", 'test -f "$(g++ -print-file-name=libcurl.so.4)"'],
    ],
    install: async (cwd) => {
      const args = ["install", "--prefix", cwd, "--no-audit", "--ignore-scripts", ...packages];
      const installed = await run("npm", args, { cwd });
      return installed.ok ? run("sh", ["-ec", BUILD], { cwd, env: { NODE_HEADERS } }) : installed;
    },
  };
}
