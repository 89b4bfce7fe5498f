#!/usr/bin/env node
// Loads the bundle that the build produces. This file is checked in so that npm can link it before the first build.
import "../bundle/main.js";
