#!/usr/bin/env node
// Loads the bundle that the build produces. This file is checked in so that npm can link it before the first build.
if (process.getBuiltinModule === undefined) {
  process.stderr.write(
    `kqueuey: Node.js ${process.versions.node} is too old. Install version 24 or later.\n`,
  );
  process.exitCode = 2;
} else await import("../bundle/main.js");
