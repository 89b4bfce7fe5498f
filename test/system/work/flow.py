"""The stage of flow.test.ts that finds the chunks of a document: flow.py PORT ENDPOINTS CHUNKS [CORRUPT_DOCUMENT]."""
import json
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import boto3
from botocore.config import Config

port, endpoints, chunks, *corrupt = sys.argv[1:]
CHUNKS = int(chunks)
BATCH = 10
# `kqueuey work` retries a failed job, and each attempt uses the next node.
CONFIG = Config(retries={"total_max_attempts": 1})
clients = [boto3.client("sqs", endpoint_url=url, config=CONFIG) for url in endpoints.split(",")]


def system_attributes(**options):
    return {f"kqueuey.{name}": {"DataType": "String", "StringValue": str(value)} for name, value in options.items()}


def send_document(sqs, job, joins):
    documents_url, chunks_url = (f"{sqs.meta.endpoint_url}/000000000000/{name}" for name in ("documents", "chunks"))
    parent = sqs.send_message(
        QueueUrl=documents_url,
        MessageBody=json.dumps(job),
        # A parent that allows failures would run if a cancellation let its children fail.
        MessageSystemAttributes=system_attributes(
            deduplicationId=job["doc"], children=CHUNKS, allowFailures="true", joins=joins
        ),
    )["MessageId"]
    for first in range(0, CHUNKS, BATCH):
        entries = [
            {
                "Id": str(chunk),
                "MessageBody": json.dumps({**job, "chunk": chunk}),
                "MessageSystemAttributes": system_attributes(parent=f"{documents_url} {parent} {chunk}"),
            }
            for chunk in range(first, first + BATCH)
        ]
        for failure in sqs.send_message_batch(QueueUrl=chunks_url, Entries=entries).get("Failed", []):
            if failure["Code"] == "ResourceNotFoundException":
                return  # The document has already run.
            raise RuntimeError(failure["Message"])


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        job = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if str(job["doc"]) in corrupt:
            return self.respond(422, {"KQueuey-Dead-Letter": "the document is corrupt"})
        sqs = clients[(job["doc"] + int(self.headers["KQueuey-Attempt"])) % len(clients)]
        try:
            send_document(sqs, job, self.headers["KQueuey-Joins"])
        except Exception as error:
            print(f"document {job['doc']} failed: {error}", flush=True)
            return self.respond(500, {})
        self.respond(200, {})

    def respond(self, status, headers):
        self.send_response(status)
        for name, value in {**headers, "Content-Length": "0"}.items():
            self.send_header(name, value)
        self.end_headers()

    def log_message(self, *_):
        pass


server = ThreadingHTTPServer(("127.0.0.1", int(port)), Handler)
print("listening", flush=True)
server.serve_forever()
