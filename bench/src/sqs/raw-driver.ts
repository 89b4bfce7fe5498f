/**
 * The raw HTTP driver for the SQS workload. It builds requests as strings and parses as little of a response as
 * possible. Like an SDK, it signs every request, whether or not the server verifies signatures.
 */
import { RawConnection } from "./raw-connection.ts";
import { CREDENTIALS, Signer } from "./signer.ts";

/** The SQS client of one caller, which is bound to one queue. */
export class RawSqsDriver {
  readonly #connection: RawConnection;
  readonly #queueUrl: string;
  readonly #signer: Signer;

  private constructor(connection: RawConnection, queueUrl: string) {
    this.#connection = connection;
    this.#queueUrl = queueUrl;
    this.#signer = new Signer(CREDENTIALS);
  }

  /** Opens a dedicated connection to `url`. */
  static async open(url: string, queueUrl: string): Promise<RawSqsDriver> {
    return new RawSqsDriver(await RawConnection.open(url), queueUrl);
  }

  get isOpen(): boolean {
    return this.#connection.isOpen;
  }

  /** Creates the queue that the driver's queue URL names. */
  async createQueue(visibilityTimeoutSeconds: number): Promise<void> {
    const input = {
      QueueName: this.#queueUrl.slice(this.#queueUrl.lastIndexOf("/") + 1),
      Attributes: { VisibilityTimeout: String(visibilityTimeoutSeconds) },
    };
    await this.#post("CreateQueue", JSON.stringify(input));
  }

  async send(body: string): Promise<void> {
    await this.#call("SendMessage", `"MessageBody":"${body}"`);
  }

  async receive(max: number): Promise<readonly string[]> {
    const response = await this.#call("ReceiveMessage", `"MaxNumberOfMessages":${max}`);
    return [...response.matchAll(/"ReceiptHandle":"([^"]+)"/g)].map(([, handle = ""]) => handle);
  }

  async delete(handle: string): Promise<void> {
    await this.#call("DeleteMessage", `"ReceiptHandle":"${handle}"`);
  }

  close(): void {
    this.#connection.close();
  }

  #call(action: string, members: string): Promise<string> {
    return this.#post(action, `{"QueueUrl":"${this.#queueUrl}",${members}}`);
  }

  #post(action: string, body: string): Promise<string> {
    const headers = this.#signer.headers(this.#connection.host, `AmazonSQS.${action}`, body);
    return this.#connection.post(headers, body);
  }
}
