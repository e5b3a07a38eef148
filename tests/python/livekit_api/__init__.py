"""LiveKit's protocol: clients, tokens, the server API, webhooks and agents."""
