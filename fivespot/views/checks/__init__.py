"""The checks of schedules and lendings that ``fivespot doctor`` runs, and their findings."""
