"""Reaches the nodes of a known cluster. It also has what all commands share: the command line, errors and dialogs."""
