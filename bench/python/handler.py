"""The HTTP handler behind `kqueuey work --post`. Its argument is the port."""

import sys

from aiohttp import web

import job


async def handle(request):
    job.run(await request.json())
    return web.Response(status=204)


app = web.Application()
app.router.add_post("/", handle)
web.run_app(app, host="127.0.0.1", port=int(sys.argv[1]))
