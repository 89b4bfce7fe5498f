"""A Celery application with a broadcast queue, for which Celery creates a topic and subscribes each worker."""

from celery_app import app, print_number
from kombu.common import Broadcast

app.conf.broker_transport_options["supports_fanout"] = True
everyone = Broadcast("everyone")
app.conf.task_queues = [everyone]
app.conf.task_default_queue = "everyone"

if __name__ == "__main__":
    # Celery declares nothing for a broadcast, and the transport takes an undeclared exchange for a direct one.
    for number in range(20):
        print_number.apply_async(args=[number], queue="everyone", declare=[everyone.exchange])
