"""An SNS and SQS application that publishes orders to three queues, and checks that each gets its orders once.

It names no endpoint, because boto3 reads AWS_ENDPOINT_URL. It publishes until the file in its argument exists.
"""

import json
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import boto3

sns = boto3.client("sns")
sqs = boto3.client("sqs")
topic = sns.create_topic(Name="shop-orders")["TopicArn"]
PUBLISHERS = 4
started = threading.Barrier(PUBLISHERS, action=lambda: print("publishing", flush=True), timeout=60)


def subscribe(name, **attributes):
    url = sqs.create_queue(QueueName=name, Attributes={"VisibilityTimeout": "600"})["QueueUrl"]
    arn = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    statement = {
        "Effect": "Allow",
        "Principal": {"Service": "sns.amazonaws.com"},
        "Action": "sqs:SendMessage",
        "Resource": arn,
        "Condition": {"ArnEquals": {"aws:SourceArn": topic}},
    }
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"Policy": policy})
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn, Attributes=attributes)
    return url


def order(number):
    region = {"DataType": "String", "StringValue": "eu-west" if number % 2 else "us-east"}
    return {"Message": json.dumps({"id": number, "total": number % 10}), "MessageAttributes": {"region": region}}


def publish(first):
    """Publishes singly and in batches, and returns the message id of each order."""
    ids = {}
    rounds_left = 5
    while rounds_left > 0:
        number = first + len(ids)
        ids[number] = sns.publish(TopicArn=topic, **order(number))["MessageId"]
        entries = [{"Id": str(each), **order(each)} for each in (number + 1, number + 2)]
        response = sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=entries)
        assert response["Failed"] == [], response
        ids.update({int(entry["Id"]): entry["MessageId"] for entry in response["Successful"]})
        if len(ids) == 15:
            started.wait()
        if os.path.exists(sys.argv[1]):
            rounds_left -= 1
    return ids


def drain(url, count):
    """Returns all bodies in the queue, once it has delivered at least `count`."""
    bodies = []
    while True:
        messages = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=1).get("Messages", [])
        if messages:
            bodies += [json.loads(message["Body"]) for message in messages]
            entries = [{"Id": str(i), "ReceiptHandle": each["ReceiptHandle"]} for i, each in enumerate(messages)]
            sqs.delete_message_batch(QueueUrl=url, Entries=entries)
        elif len(bodies) >= count:
            return bodies


audit = subscribe("shop-audit")
europe = subscribe("shop-europe", RawMessageDelivery="true", FilterPolicy='{"region": [{"prefix": "eu-"}]}')
large = subscribe(
    "shop-large",
    RawMessageDelivery="true",
    FilterPolicy='{"total": [{"numeric": [">=", 7]}]}',
    FilterPolicyScope="MessageBody",
)

with ThreadPoolExecutor(PUBLISHERS) as pool:
    results = pool.map(publish, [1_000_000 * i for i in range(PUBLISHERS)])
    published = sorted(pair for ids in results for pair in ids.items())

envelopes = drain(audit, len(published))
assert sorted((json.loads(each["Message"])["id"], each["MessageId"]) for each in envelopes) == published
assert {each["TopicArn"] for each in envelopes} == {topic}
for queue, matches in ((europe, lambda number: number % 2), (large, lambda number: number % 10 >= 7)):
    expected = [number for number, _ in published if matches(number)]
    assert sorted(body["id"] for body in drain(queue, len(expected))) == expected, queue
print(f"each queue received its part of {len(published)} orders once")
