/** Tests that a printed access key can be read from a file again. */
import { expect, test } from "vitest";
import { parseAccessKey } from "../../contexts/access-key.ts";
import { renderNewKey } from "./format.ts";

test("the output for one new key is accepted as an access key file", () => {
  const key = { id: "shop", secret: "s3-cret" };
  const absent = { limits: undefined, rotatedAt: undefined, oldSecretUntil: undefined };
  const created = {
    ...key,
    ...absent,
    allow: ["send"],
    createdAt: "",
    createdBy: "ops",
    sealed: true,
    auth: "all",
  };
  expect(parseAccessKey("file", renderNewKey(created))).toEqual(key);
  expect(parseAccessKey("file", JSON.stringify(created))).toEqual(key);
  const two = renderNewKey(created) + renderNewKey({ ...created, id: "other" });
  expect(() => parseAccessKey("file", two)).toThrow("must contain ID:SECRET");
});
