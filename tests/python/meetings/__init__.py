"""Meetings without an application, and their content."""
