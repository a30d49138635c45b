"""The daily commands: a verb on one node or on all, and the views of the whole cluster."""
