"""Runs jobs through RQ with its default settings, and prints the outcome. Usage: /usr/bin/python3 rq_jobs.py PORT JOBS"""
import sys

from redis import Redis
from rq import Queue, SimpleWorker

connection = Redis(host="127.0.0.1", port=int(sys.argv[1]))
queue = Queue(connection=connection)
jobs = [queue.enqueue("operator.mul", number, 2) for number in range(int(sys.argv[2]))]

# A dependency is registered and released in transactions with WATCH.
jobs.append(queue.enqueue("operator.neg", 1, depends_on=jobs[-1]))
queue.enqueue("operator.truediv", 1, 0)
SimpleWorker([queue], connection=connection).work(burst=True, logging_level="CRITICAL")
print(f"sum {sum(job.result for job in jobs)}, failed {queue.failed_job_registry.count}, unfinished {queue.count}")
