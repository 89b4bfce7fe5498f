"""Writes one invoice. A normal exit acknowledges the message, and an exception fails the attempt."""
import json
import sys

order = json.load(sys.stdin)
print(f"invoiced {order['euros']} EUR for {order['id']}")
