"""Live streams into and out of rooms."""
