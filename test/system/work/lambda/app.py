"""Ordinary Lambda handlers for SQS. A message's body says what happens to it."""

import json
import os
import sys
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


def echo(event, context):
    seen = {
        "event": event,
        "arn": context.invoked_function_arn,
        "hasTime": context.get_remaining_time_in_millis() > 0,
    }
    with open("processed", "a") as file:
        file.write(f"{json.dumps(seen)}\n")
