"""Takes sites out of a cluster."""
