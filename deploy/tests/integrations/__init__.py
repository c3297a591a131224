"""Tests against real brokers, MinIO, Prometheus and a trace collector."""
