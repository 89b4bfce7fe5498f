<?xml version="1.0" encoding="UTF-8"?>
<!-- Lists the jars of the ElasticMQ server. src/systems/java.ts copies them into the cache folder. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>kqueuey.bench</groupId>
  <artifactId>elasticmq-peer</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <dependencies>
    <dependency>
      <groupId>org.elasticmq</groupId>
      <artifactId>elasticmq-server_2.13</artifactId>
      <version>1.7.1</version>
    </dependency>
  </dependencies>
</project>
