/** The AWS SDK for Java v2, which checks the digests of bodies and of attributes by itself. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "vitest";
import { certificates, runErrand } from "./errand.ts";
import { folderOf, prepared, run, sourceOf, works } from "./tool-chain.ts";

const cwd = folderOf("java");
const IMPORT = ["-importcert", "-noprompt", "-alias", "ca", "-storepass", "changeit"];

test("the Java SDK v2 runs its errand while the leader is killed", { timeout: 400_000 }, async ({
  skip,
}) => {
  if (!(await works("mvn", "--version"))) return skip("mvn and a JDK are not on this machine");
  const built = await prepared("java", sourceOf(cwd), (folder) =>
    run("mvn", ["--batch-mode", "--quiet", `-Derrand.build=${folder}`, "package"], { cwd }),
  );
  if ("why" in built) return skip(built.why);
  const { folder } = built;
  const authority = join(await certificates(), "ca.crt");
  // Java reads no such file, but a store of its own.
  const trusted = await prepared("java-trust", readFileSync(authority, "utf8"), (into) =>
    run("keytool", [...IMPORT, "-file", authority, "-keystore", join(into, "ca.p12")], {}),
  );
  if ("why" in trusted) throw new Error(trusted.why);
  const path = [join(folder, "classes"), join(folder, "dependency", "*")].join(":");
  const store = `-Djavax.net.ssl.trustStore=${join(trusted.folder, "ca.p12")}`;
  const settings = ["-Dfile.encoding=UTF-8", store, "-Djavax.net.ssl.trustStorePassword=changeit"];
  const command = ["java", ...settings, "-cp", path, "errand.Errand"];
  await runErrand(command, { cwd, killLeader: true });
});
