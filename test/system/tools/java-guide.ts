/** Compiles the application of the Java guide. Its source and the versions of its AWS libraries come from that page. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Tool } from "./cache.ts";
import { run } from "./run.ts";

const GUIDE = readFileSync(new URL("../../../docs/guides/java.md", import.meta.url), "utf8");
const [, SOURCE = ""] = /^```java\n(.*?)^```$/ms.exec(GUIDE) ?? [];
const [, GROUP, ARTIFACT, VERSION] = /`([\w.]+):([\w-]+):([\d.]+)`/.exec(GUIDE) ?? [];
const [, SDK_VERSION] = /`software\.amazon\.awssdk:bom:([\d.]+)`/.exec(GUIDE) ?? [];

const POM = `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>org.springframework.boot</groupId>
    <artifactId>spring-boot-starter-parent</artifactId>
    <version>4.0.10</version>
    <relativePath/>
  </parent>
  <groupId>shop</groupId>
  <artifactId>shop</artifactId>
  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>software.amazon.awssdk</groupId>
        <artifactId>bom</artifactId>
        <version>${SDK_VERSION}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
    </dependencies>
  </dependencyManagement>
  <dependencies>
    <dependency>
      <groupId>${GROUP}</groupId>
      <artifactId>${ARTIFACT}</artifactId>
      <version>${VERSION}</version>
    </dependency>
    <dependency>
      <groupId>org.springframework.boot</groupId>
      <artifactId>spring-boot-starter-jackson</artifactId>
    </dependency>
  </dependencies>
</project>`;

/** The classes end up in `FOLDER/target/classes`, and the libraries in `FOLDER/target/dependency`. */
export const JAVA_GUIDE: Tool = {
  name: "java-guide",
  fingerprint: `${POM}${SOURCE}`,
  requires: [["mvn", "--version"]],
  install: (folder) => {
    const sources = join(folder, "src/main/java/shop");
    mkdirSync(sources, { recursive: true });
    writeFileSync(join(sources, "Shop.java"), SOURCE);
    writeFileSync(join(folder, "pom.xml"), POM);
    const goals = ["compile", "dependency:copy-dependencies"];
    return run("mvn", ["--batch-mode", "--quiet", ...goals], { cwd: folder });
  },
};
