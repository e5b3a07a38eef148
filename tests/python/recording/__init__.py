"""Recordings and their uploads."""
