"""Nodes under load, and the load test."""
