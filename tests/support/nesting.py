"""A depth of JSON that this Python cannot decode."""

import sys

# From 3.14 on, the limit for C code is the size of the stack instead of a number of calls.
UNDECODABLE_DEPTH = 500_000 if sys.version_info >= (3, 14) else 20_000
