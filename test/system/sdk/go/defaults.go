// The client of default-settings.test.ts. The SDK's default transport negotiates HTTP/2 over TLS.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/smithy-go/transport/http"
)

func fourTimes(task func()) {
	var tasks sync.WaitGroup
	for range 4 {
		tasks.Go(task)
	}
	tasks.Wait()
}

func runDefaults(ctx context.Context, client *sqs.Client) {
	created := must(client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: aws.String("defaults")}))
	protocol := middleware.GetRawResponse(created.ResultMetadata).(*http.Response).Proto
	check(protocol == "HTTP/2.0", "unexpected protocol: %s", protocol)
	var number atomic.Int64
	send := func() {
		body := strconv.FormatInt(number.Add(1), 10)
		must(client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: created.QueueUrl, MessageBody: &body}))
		fmt.Println("sent", body)
	}
	fourTimes(func() {
		for range 50 {
			send()
			received := must(client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{
				QueueUrl: created.QueueUrl, VisibilityTimeout: 600, WaitTimeSeconds: 20,
			}))
			fmt.Println("received", *received.Messages[0].Body)
		}
	})
	fmt.Println("sending")
	fourTimes(func() {
		for {
			if _, err := os.Stat("stop"); err == nil {
				return
			}
			send()
			time.Sleep(100 * time.Millisecond)
		}
	})
}
