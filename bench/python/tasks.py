"""The Celery application. As a program, it sends one task, which the benchmark uses as its template."""

import os

from celery import Celery

import job

app = Celery("tasks", broker=os.environ["BENCH_BROKER"])
app.conf.update(
    task_acks_late=True,
    task_ignore_result=True,
    worker_prefetch_multiplier=64,
    worker_enable_remote_control=False,
)
run = app.task(name="run")(job.run)

if __name__ == "__main__":
    run.delay({"text": "template"})
