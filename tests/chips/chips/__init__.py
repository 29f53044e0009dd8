"""Runs unchanged firmware images on models of their chips. Times are in microseconds, unless a name says otherwise."""
