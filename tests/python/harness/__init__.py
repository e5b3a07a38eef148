"""Nodes, clusters, networks and clients, for stories of all subjects."""
