#!/usr/bin/env bash
# Runs a command, and stops all its processes for 1.2 s of every 3 s, as an overloaded CI machine does. Linux only.
set -u
# The command gets a session of its own: the daemons of tests have their own process groups.
setsid "$@" &
session=$!
signal() { pkill "-$1" -s "$session"; }
trap 'signal CONT; signal TERM' EXIT
while sleep 1.8 && signal STOP; do
	sleep 1.2
	signal CONT
	kill -0 "$session" 2>/dev/null || break
done
wait "$session"
