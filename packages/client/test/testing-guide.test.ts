/** Runs the tests in docs/guides/testing.md exactly as they are printed. */
import assert from "node:assert/strict";
import * as sdk from "@aws-sdk/client-sqs";
import { test } from "vitest";
import * as client from "../src/index.ts";
import * as testing from "../src/testing/index.ts";
import { runSnippet, snippetsOf } from "./run-snippet.ts";

const snippets = snippetsOf(new URL("../../../docs/guides/testing.md", import.meta.url));

for (const snippet of snippets) {
  // Each snippet registers its own tests.
  await runSnippet(snippet, {
    "node:assert/strict": assert,
    "node:test": { test },
    "@aws-sdk/client-sqs": sdk,
    "@kqueuey/client": client,
    "@kqueuey/client/testing": testing,
  });
}
