"""Replicated tables, objects and buckets."""
