"""Act: the requests that carry out a plan, and the work that runs under keys of its own."""
