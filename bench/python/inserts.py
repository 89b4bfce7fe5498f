"""The handler of the workload python-batches. Its arguments are the port and the database's URL."""

import asyncio
import json
import os
import sys

import psycopg
from aiohttp import web

connections = asyncio.Queue()


async def connect(_):
    for _ in range(int(os.environ["BENCH_CONNECTIONS"])):
        connections.put_nowait(await psycopg.AsyncConnection.connect(sys.argv[2], autocommit=True))


async def handle(request):
    """Inserts a job or a batch of jobs with one statement, and therefore with one commit."""
    posted = await request.json()
    connection = await connections.get()
    try:
        if isinstance(posted, list):
            texts = [json.loads(message["body"])["text"] for message in posted]
            await connection.execute("INSERT INTO jobs (text) SELECT unnest(%b::text[])", [texts])
        else:
            await connection.execute("INSERT INTO jobs (text) VALUES (%s)", [posted["text"]])
    finally:
        connections.put_nowait(connection)
    return web.Response(status=204)


app = web.Application()
app.on_startup.append(connect)
app.router.add_post("/", handle)
web.run_app(app, host="127.0.0.1", port=int(sys.argv[1]))
