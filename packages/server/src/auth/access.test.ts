/** Tests how `AccessControl` identifies callers and how it behaves before the node has caught up. */
import { expect, test } from "vitest";
import { createLogger } from "../observe/log.ts";
import { Access } from "./access.ts";
import { Audit } from "./audit.ts";
import { Hearing } from "./hearing.ts";
import { holdKey } from "./held-key.ts";

const wallMs = (): number => 0;
const logger = createLogger({ level: "silent", format: "json", fields: {} });

test("until a node heard from its cluster, strangers are told its figures, and administrators to try again", () => {
  let hasHeard = false;
  const access = new Access({
    auth: "off",
    isClosed: () => hasHeard,
    keys: new Map(),
    policyOf: () => undefined,
    audit: new Audit({ node: 1, logger, wallMs }),
    hearing: new Hearing(() => hasHeard, 0),
    wallMs,
  });
  const knock = { authorization: undefined, from: undefined, what: "GET /" };
  expect(() => access.guardOf("watch")(knock)).not.toThrow();
  expect(() => access.guardOf("admin")(knock)).toThrow("has not heard from its cluster yet");
  hasHeard = true;
  expect(() => access.guardOf("watch")(knock)).toThrow("no access key was shown");
});

test("a key is shown by HTTP Basic or as a bearer token", () => {
  const access = new Access({
    auth: "all",
    isClosed: () => true,
    keys: new Map([["shop", holdKey("shop", "s3cret:/+x")]]),
    policyOf: () => undefined,
    audit: new Audit({ node: 1, logger, wallMs }),
    hearing: new Hearing(() => true, 0),
    wallMs,
  });
  const encoded = btoa("shop:s3cret:/+x");
  const ask = (authorization: string): string =>
    access.identify({ authorization, from: undefined, what: "GET /" });
  const good = [`Basic ${encoded}`, `bearer ${encoded}`, "Bearer shop:s3cret:/+x"];
  expect(good.map(ask)).toEqual(["shop", "shop", "shop"]);
  for (const bad of [
    "Bearer shop:s3cret",
    "Bearer shop",
    "Bearer ",
    "Basic shop:s3cret:/+x",
    `Digest ${encoded}`,
    "Bearer shop:",
    "",
  ]) {
    expect(() => ask(bad), bad).toThrow("the access key is wrong");
  }
});
