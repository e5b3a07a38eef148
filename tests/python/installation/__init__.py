"""Builds, packages, services and first starts."""
