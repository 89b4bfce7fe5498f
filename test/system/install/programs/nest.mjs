// A NestJS application with one client, and a worker that starts and stops with the application.
import { createClient } from "@kqueuey/client";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";

class Orders {
  done = [];
  constructor(client) {
    this.client = client;
  }
  async onApplicationBootstrap() {
    await this.client.ensureQueue("nest");
    this.worker = this.client.queue("nest").work(({ data }) => void this.done.push(data.id));
  }
  async beforeApplicationShutdown() {
    await this.worker.stop();
  }
  async onApplicationShutdown() {
    await this.client.close();
  }
}

class App {}
Module({
  providers: [
    {
      provide: "KQUEUEY",
      useFactory: () => createClient({ endpoints: [process.env.KQUEUEY_TEST_ENDPOINT] }),
    },
    { provide: Orders, useFactory: (client) => new Orders(client), inject: ["KQUEUEY"] },
  ],
})(App);

const app = await NestFactory.createApplicationContext(App, { logger: ["error"] });
const orders = app.get(Orders);
await app
  .get("KQUEUEY")
  .queue("nest")
  .send({ data: { id: 7 } });
while (orders.done.length === 0) await new Promise((resolve) => setImmediate(resolve));
await app.close();
console.log("nest", orders.done);
