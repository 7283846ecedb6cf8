"""Runs LocalStack, and refuses every connection and name lookup that would leave this machine."""

import asyncio
import runpy
import sys

LOOPBACK = ("127.0.0.1", "::1", "localhost")


def stay_local(event, args):
    if event in ("socket.connect", "socket.sendto") and isinstance(args[1], tuple):
        host = args[1][0]
    elif event in ("socket.getaddrinfo", "socket.gethostbyname"):
        host = args[0]
    else:
        return
    if host not in LOOPBACK:
        print(f"Refused to call {host}", file=sys.stderr)
        raise PermissionError(f"{host} is not this machine")


sys.addaudithook(stay_local)

from localstack.utils.aws import aws_stack  # noqa: E402

# Otherwise LocalStack looks up a host name for S3 when it first needs one.
aws_stack.CACHE_S3_HOSTNAME_DNS_STATUS = False
# Its server expects an event loop, which Python no longer creates by itself.
asyncio.set_event_loop(asyncio.new_event_loop())
runpy.run_module("localstack.runtime.main", run_name="__main__")
