/** Tests the reading of connection strings without connecting. test/system/outbox compares it with `psql`. */
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { UsageError } from "../../args/usage-error.ts";
import { defaultSocketFolder, readSettings } from "./connection-settings.ts";
import { readParameters } from "./connection-string.ts";
import { readPassword } from "./user-files.ts";

const ENV = { PGUSER: "relay" };

function writePrivateFile(text: string): string {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-libpq-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "file");
  writeFileSync(path, text, { mode: 0o600 });
  return path;
}

test.each([
  ["shop", { dbname: "shop" }],
  [
    " host = a password='it\\'s \\\\' user=b\\ c port='' ",
    { host: "a", password: "it's \\", user: "b c" },
  ],
  ["postgresql://a:1,[::1],b:3/shop", { host: "a,::1,b", port: "1,,3", dbname: "shop" }],
  ["postgres://%2Frun%2Fdb?user=a@b", { host: "/run/db", user: "a@b" }],
  ["postgres://u:p@s:s?#%41%@a", { user: "u", password: "p@s:s?#A%", host: "a" }],
  ["postgres://u@/shop?host=/run&schema=public", { user: "u", dbname: "shop", host: "/run" }],
  ["postgres://a?options=-c+x%3D1\n", { host: "a", options: "-c x=1" }],
])("the connection string %j is parsed", (text, parameters) => {
  expect(readParameters(text, {})).toEqual(parameters);
});

test.each([
  ["ssl=true", "verify-full"],
  ["ssl=0", "disable"],
  ["ssl=no-verify", "no-verify"],
  ["sslmode=no-verify", "no-verify"],
  ["sslmode=required", "verify-full"],
  ["sslrootcert=ca.crt", "verify-full"],
  ["sslnegotiation=direct", "verify-full"],
  ["sslrootcert=system&sslmode=require", "verify-full"],
])("a URL with %s has the mode %s", (query, mode) => {
  expect(readSettings(`postgres://a?${query}`, ENV).sslMode).toBe(mode);
});

test.each([
  "password='secret",
  "password= 'secret",
  "password=my secret",
  "pasword=secret",
  "sslmode=secret",
  "postgres://user:secret/@a",
  "host=a,b,c port=1,2",
  "host=a,b hostaddr=::1",
])("%s is refused without repeating a value", (text) => {
  expect(() => readSettings(text, ENV)).toThrow(UsageError);
  expect(() => readSettings(text, ENV)).not.toThrow("secret");
});

test("without a host, localhost comes before the default socket", () => {
  const { hosts } = readSettings("postgres:///shop", ENV);
  expect(hosts.map(({ address }) => address)).toEqual(["localhost", defaultSocketFolder()]);
});

test("the string overrides its service, which overrides the variables", () => {
  const path = writePrivateFile("[shop]\n# A comment\nhost=b\nuser=b\n[other]\ndbname=b\n");
  const env = { PGSERVICEFILE: path, PGSERVICE: "shop", PGUSER: "c", PGDATABASE: "c" };
  expect(readParameters("host=a", env)).toMatchObject({ host: "a", user: "b", dbname: "c" });
});

test("the first matching line of the password file applies, unless others can read the file", () => {
  const path = writePrivateFile("*:2:*:*:no\n\\:\\:1:1:shop:*:a\\\\\n*:*:*:*:no\n");
  const login = { hostNames: ["::1"], port: 1, database: "shop", user: "relay" };
  expect(readPassword(path, login)).toBe("a\\");
  chmodSync(path, 0o640);
  expect(() => readPassword(path, login)).toThrow("chmod 600");
});
