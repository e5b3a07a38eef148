"""Addresses, ports, certificates and proxies."""
