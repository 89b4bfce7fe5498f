"""Ordinary Lambda handlers for SQS. A message's body says what happens to it."""

import fcntl
import json
import os
import sys
import tempfile
import threading
import time

from aws_lambda_powertools.utilities.batch import (
    BatchProcessor,
    EventType,
    SqsFifoPartialProcessor,
    process_partial_response,
)


def process(record):
    if record.body.startswith("bad"):
        raise ValueError(f"cannot process {record.body}")
    if record.body == "crash":
        print("out of luck", file=sys.stderr)
        os._exit(3)
    if record.body.startswith("wait"):
        print(f"waiting in process {os.getpid()}.")
        while not os.path.exists("continue"):
            time.sleep(0.02)
    with open("processed", "a") as file:
        file.write(f"{record.body}\n")


def standard(event, context):
    return process_partial_response(event, process, BatchProcessor(EventType.SQS), context)


def fifo(event, context):
    return process_partial_response(event, process, SqsFifoPartialProcessor(), context)


def temporary(event, context):
    """Keeps a file with a fixed name until a second process has written its own."""
    body = event["Records"][0]["body"]
    path = os.path.join(tempfile.gettempdir(), "invoice")
    with open(path, "w") as file:
        file.write(body)
    open(body, "w").close()
    while not (os.path.exists("a") and os.path.exists("b")):
        time.sleep(0.02)
    with open(path) as own, open("processed", "a") as file:
        file.write(f"{body} {own.read()} {os.environ['TZ']}\n")


def careless(event, context):
    """Fails a batch while a thread still holds a lock, which a repeat needs."""
    lock = open("lock", "w")
    fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    if len(event["Records"]) > 1:
        threading.Timer(200, lock.close).start()
        raise ValueError("too many records")
    lock.close()


def echo(event, context):
    seen = {
        "event": event,
        "arn": context.invoked_function_arn,
        "hasTime": context.get_remaining_time_in_millis() > 0,
    }
    with open("processed", "a") as file:
        file.write(f"{json.dumps(seen)}\n")
