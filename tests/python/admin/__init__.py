"""The admin API, the command line, metrics, alerts and the audit trail."""
