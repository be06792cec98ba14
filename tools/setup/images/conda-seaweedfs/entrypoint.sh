#!/bin/sh
# Reproduces from the official image: its user, and that the arguments are those of weed.
set -e
chown -R seaweed:seaweed /data
exec setpriv --reuid seaweed --regid seaweed --clear-groups -- weed -logtostderr=true "$@"
