"""Uses each job control feature through boto3. The comment after each print is the output that the test expects."""

import json
import os
import urllib.request

import boto3
from botocore.exceptions import ClientError

ENDPOINT = os.environ["KQUEUEY_ENDPOINT"]
sqs = boto3.client(
    "sqs", endpoint_url=ENDPOINT, region_name="us-east-1", aws_access_key_id="any", aws_secret_access_key="any"
)


def create(name, attributes=None):
    return sqs.create_queue(QueueName=name, Attributes=attributes or {})["QueueUrl"]


def options(**values):
    """Turns options(priority="high") into the message attribute kqueuey.priority."""
    return {f"kqueuey.{name}": {"DataType": "String", "StringValue": str(value)} for name, value in values.items()}


def receive(url, count=1, wait=10):
    response = sqs.receive_message(
        QueueUrl=url, MaxNumberOfMessages=count, WaitTimeSeconds=wait, AttributeNames=["All"], MessageAttributeNames=["All"]
    )
    return response.get("Messages", [])


def bodies(messages):
    return [message["Body"] for message in messages]


# Priorities
mail = create("mail")
sqs.send_message(QueueUrl=mail, MessageBody="newsletter", MessageAttributes=options(priority="low"))
sqs.send_message(QueueUrl=mail, MessageBody="receipt")
sqs.send_message(QueueUrl=mail, MessageBody="password reset", MessageAttributes=options(priority="high"))
print(bodies(receive(mail, count=3)))  # ['password reset', 'receipt', 'newsletter']


# Debounce, reschedule and cancel
index = create("index")
for version in (1, 2, 3):
    sqs.send_message(
        QueueUrl=index,
        MessageBody=f"document 7, version {version}",
        DelaySeconds=0 if version == 3 else 60,
        MessageAttributes=options(slot="document-7", maxDelaySeconds=300),
    )
print(bodies(receive(index, count=10)))  # ['document 7, version 3']

reminders = create("reminders")
sqs.send_message(QueueUrl=reminders, MessageBody="finish your order", DelaySeconds=900, MessageAttributes=options(slot="cart-42"))
sqs.delete_message(QueueUrl=reminders, ReceiptHandle="slot:cart-42")
counts = sqs.get_queue_attributes(QueueUrl=reminders, AttributeNames=["ApproximateNumberOfMessagesDelayed"])
print(counts["Attributes"])  # {'ApproximateNumberOfMessagesDelayed': '0'}


# Retry with backoff
policy = {"initialMs": 1000, "factor": 4, "maxMs": 86_400_000}
webhooks = create("webhooks", {"VisibilityTimeout": "1", "KQueuey.RetryPolicy": json.dumps(policy)})
sqs.send_message(QueueUrl=webhooks, MessageBody="order paid")
receive(webhooks)
[retried] = receive(webhooks)
print(retried["Attributes"]["ApproximateReceiveCount"])  # 2


# Expire messages
missed = create("missed-codes")
arn = sqs.get_queue_attributes(QueueUrl=missed, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
redrive = json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 5})
codes = create("codes", {"RedrivePolicy": redrive, "KQueuey.DeadLetterExpired": "true"})
sqs.send_message(QueueUrl=codes, MessageBody="login code", MessageAttributes=options(ttlSeconds=1))
print(bodies(receive(missed)))  # ['login code']


# Limit the length of a queue
imports = create("imports", {"KQueuey.MaxMessages": "1"})
sqs.send_message(QueueUrl=imports, MessageBody="first")
try:
    sqs.send_message(QueueUrl=imports, MessageBody="second")
except ClientError as error:
    print(error.response["Error"]["Code"])  # OverLimit


# Limit rate and concurrency
calls = create("calls", {
    "KQueuey.Limit": json.dumps({"rate": {"count": 100, "perMs": 1000}}),
    "KQueuey.GroupLimit": json.dumps({"inFlight": 1}),
})
for customer, body in [("acme", "acme 1"), ("acme", "acme 2"), ("initech", "initech 1")]:
    sqs.send_message(QueueUrl=calls, MessageBody=body, MessageGroupId=customer)
print(sorted(bodies(receive(calls, count=10))))  # ['acme 1', 'initech 1']


# Acknowledge and send in one step
orders, shipping = create("orders"), create("shipping")
sqs.send_message(QueueUrl=orders, MessageBody="order 1")

for order in receive(orders):
    completes = options(completes=f"{orders} {order['ReceiptHandle']}")
    sqs.send_message(QueueUrl=shipping, MessageBody=f"ship {order['Body']}", MessageAttributes=completes)
    # A framework may still delete the message. That succeeds and changes nothing.
    sqs.delete_message(QueueUrl=orders, ReceiptHandle=order["ReceiptHandle"])

print(bodies(receive(shipping)))  # ['ship order 1']


# Wait for a result
def call(method, **request):
    url = f"{ENDPOINT}/kqueuey.v1.JobService/{method}"
    post = urllib.request.Request(url, json.dumps(request).encode(), {"Content-Type": "application/json"})
    with urllib.request.urlopen(post) as response:
        return json.load(response)


reports = create("reports")
sent = sqs.send_message(QueueUrl=reports, MessageBody="sales", MessageAttributes=options(keepResultSeconds=600))

for report in receive(reports):
    call("Complete", queue="reports", receiptHandle=report["ReceiptHandle"], text="42 orders")

result = call("GetResult", queue="reports", messageId=sent["MessageId"], waitMs=20_000)
print(result["status"], result["text"])  # done 42 orders


# Schedules
cleanup = create("cleanup")
definition = {"cron": "0 3 * * *", "timeZone": "Europe/Berlin", "message": {"text": "delete old sessions"}}
call("PutSchedule", queue="cleanup", name="nightly", definition=definition)
call("RunSchedule", queue="cleanup", name="nightly")

[run] = receive(cleanup)
print(run["MessageAttributes"]["kqueuey.schedule"]["StringValue"], run["Body"])  # nightly delete old sessions
