"""Handles one job for `kqueuey work`. An exception fails the attempt, and a normal exit acknowledges the job."""
import json
import sys

order = json.load(sys.stdin)
print(f"invoiced {order['euros']} EUR for {order['id']}")
