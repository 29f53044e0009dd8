#!/bin/sh
# Usage: isolated.sh COMMAND [ARGUMENT...]
# Runs a command in a network namespace that has only the loopback interface.
exec unshare --map-root-user --net sh -c 'PATH="$PATH:/usr/sbin:/sbin" ip link set lo up && exec "$@"' sh "$@"
