"""The handling of requests, from the options and the body to the response."""
