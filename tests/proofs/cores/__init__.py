"""Mutation tests of the cores: the code that is cheapest to test by itself."""
