"""The job that both workers of the workload python-jobs run."""

import os

RUNS = os.open(os.environ["BENCH_RUNS_FILE"], os.O_WRONLY | os.O_APPEND | os.O_CREAT)


def run(job):
    """Appends one byte of the job to a file, whose size is therefore the number of runs."""
    os.write(RUNS, job["text"][0].encode())
