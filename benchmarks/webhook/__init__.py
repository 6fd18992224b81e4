"""One validating webhook on fivespot.runtime, controller-runtime and kopf."""
