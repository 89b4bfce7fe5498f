package scenario;

import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Function;
import software.amazon.awssdk.http.Protocol;
import software.amazon.awssdk.http.ProtocolNegotiation;
import software.amazon.awssdk.http.nio.netty.NettyNioAsyncHttpClient;
import software.amazon.awssdk.services.sqs.SqsAsyncClient;
import software.amazon.awssdk.services.sqs.SqsClient;
import software.amazon.awssdk.services.sqs.model.CreateQueueRequest;
import software.amazon.awssdk.services.sqs.model.ReceiveMessageRequest;
import software.amazon.awssdk.services.sqs.model.ReceiveMessageResponse;
import software.amazon.awssdk.services.sqs.model.SendMessageRequest;

/** The client of default-settings.test.ts. Only the asynchronous client offers HTTP/2. */
public final class Defaults {
  private static final String QUEUE = "defaults";

  public static void main(String[] arguments) throws Exception {
    var endpoint = URI.create(System.getenv("KQUEUEY_TEST_ENDPOINT"));
    var creation = CreateQueueRequest.builder().queueName(QUEUE).build();
    if (arguments[0].equals("HTTP/2")) {
      // Over TLS, HTTP/2 requires ALPN (RFC 9113, section 3.2), which this client uses only on request.
      var http = NettyNioAsyncHttpClient.builder().protocol(Protocol.HTTP2).protocolNegotiation(ProtocolNegotiation.ALPN);
      try (var sqs = SqsAsyncClient.builder().endpointOverride(endpoint).httpClientBuilder(http).build()) {
        sqs.createQueue(creation).join();
        run(request -> sqs.sendMessage(request).join(), request -> sqs.receiveMessage(request).join());
      }
    } else {
      try (var sqs = SqsClient.builder().endpointOverride(endpoint).build()) {
        sqs.createQueue(creation);
        run(sqs::sendMessage, sqs::receiveMessage);
      }
    }
  }

  private static void run(
      Consumer<SendMessageRequest> sender, Function<ReceiveMessageRequest, ReceiveMessageResponse> receiver)
      throws Exception {
    var number = new AtomicInteger();
    Runnable send =
        () -> {
          var body = String.valueOf(number.incrementAndGet());
          sender.accept(SendMessageRequest.builder().queueUrl(QUEUE).messageBody(body).build());
          System.out.println("sent " + body);
        };
    var receive = ReceiveMessageRequest.builder().queueUrl(QUEUE).visibilityTimeout(600).waitTimeSeconds(20).build();
    fourTimes(
        () -> {
          for (int count = 0; count < 50; count++) {
            send.run();
            System.out.println("received " + receiver.apply(receive).messages().get(0).body());
          }
          return null;
        });
    System.out.println("sending");
    fourTimes(
        () -> {
          while (!Files.exists(Path.of("stop"))) {
            send.run();
            Thread.sleep(100);
          }
          return null;
        });
  }

  private static void fourTimes(Callable<Void> task) throws Exception {
    var threads = Executors.newFixedThreadPool(4);
    try {
      for (var result : threads.invokeAll(Collections.nCopies(4, task))) result.get();
    } finally {
      threads.shutdown();
    }
  }
}
