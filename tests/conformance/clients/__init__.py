"""Everything that talks to a server in a scenario."""
