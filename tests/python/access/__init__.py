"""Logins, roles and owners."""
