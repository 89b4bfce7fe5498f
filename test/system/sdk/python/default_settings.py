"""The client of default-settings.test.ts. boto3 does not offer HTTP/2."""

import itertools
import os
import time
from concurrent.futures import ThreadPoolExecutor

import boto3

sqs = boto3.client("sqs", endpoint_url=os.environ["KQUEUEY_TEST_ENDPOINT"])
url = sqs.create_queue(QueueName="defaults")["QueueUrl"]
numbers = itertools.count(1)


def report(line):
    """Writes a line in one piece, which `print` does not do."""
    os.write(1, f"{line}\n".encode())


def send():
    body = str(next(numbers))
    sqs.send_message(QueueUrl=url, MessageBody=body)
    report(f"sent {body}")


def send_and_receive():
    for _ in range(50):
        send()
        response = sqs.receive_message(QueueUrl=url, VisibilityTimeout=600, WaitTimeSeconds=20)
        report(f"received {response['Messages'][0]['Body']}")


def send_until_stopped():
    while not os.path.exists("stop"):
        send()
        time.sleep(0.1)


def four_times(task):
    with ThreadPoolExecutor(4) as threads:
        for result in [threads.submit(task) for _ in range(4)]:
            result.result()


four_times(send_and_receive)
report("sending")
four_times(send_until_stopped)
