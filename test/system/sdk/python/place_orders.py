"""Places orders with the Python guide's orders.py until the file `stop` exists, and rolls back every fifth one."""

import os
import sys
import time

import psycopg

from orders import place_order

ORDERS_MAX = 50_000

with psycopg.connect(sys.argv[1], autocommit=True) as connection:
    for order_id in range(ORDERS_MAX):
        if os.path.exists("stop"):
            break
        with connection.transaction(force_rollback=order_id % 5 == 0):
            place_order(connection, order_id)
        time.sleep(0.005)
