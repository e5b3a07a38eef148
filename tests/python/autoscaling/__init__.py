"""Clusters that grow and shrink."""
