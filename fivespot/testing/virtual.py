"""A deprecated name of :mod:`fivespot.testing.virtual_time`."""

from fivespot._deprecated import keep_old_names

keep_old_names(__name__)
