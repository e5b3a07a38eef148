"""Membership, placement, and rooms that move or span nodes."""
